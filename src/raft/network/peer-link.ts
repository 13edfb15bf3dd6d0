import { RpcError } from '../../base/index.js';
import type { Headers } from '../../rpc/index.js';
import type { HandoverNote } from '../group/network.js';
import { type MessageEnvelope, messageBytesAt, readMessages } from './decode-messages.js';
import { FrameQueue } from './frame-queue.js';
import { LargeBatchAssembler } from './large-batch.js';
import {
  decodeAlive,
  decodeHandover,
  decodeHello,
  FRAME_KIND,
  type LinkHello,
  PING_FRAME,
  PONG_FRAME,
} from './link-frames.js';
import type { PeerNetworkOptions } from './options.js';
import type { PartPacer } from './part-pacer.js';

/** The traffic classes that links exist for. Snapshots are `bulk` and use separate calls. */
export type LinkClass = 'control' | 'data';

export const LINK_CLASSES: readonly LinkClass[] = ['control', 'data'];

/** Receives the events of a link. `onHello` precedes the other frames. */
export interface PeerLinkOwner {
  readonly pacer: PartPacer;
  /** The size of the frames that wait to be sent has changed by `bytes`. */
  count(bytes: number): void;
  /** @throws RpcError when the peer is rejected; this ends the link */
  onHello(link: PeerLink, hello: LinkHello): void;
  /** A frame of any kind arrived. */
  onReceived(link: PeerLink, bytes: number): void;
  onMessages(envelopes: readonly MessageEnvelope[]): void;
  onAlive(epoch: number): void;
  onHandover(note: HandoverNote): void;
  /** The peer sent a frame that no correct peer sends. It was dropped. */
  onViolation(what: string): void;
  /** The link has ended. `error` is `undefined` when both sides had finished. Called once. */
  onEnd(link: PeerLink, error: RpcError | undefined): void;
}

/** A stream between two directors that carries frames in both directions. */
export class PeerLink {
  /** Whether this director has opened the link. */
  readonly isDialed: boolean;
  /** For an accepted link, the hello of the peer sets it. */
  trafficClass: LinkClass;
  /** The frames for the peer. */
  readonly out: FrameQueue;
  /** The hello of the peer; `undefined` until it arrives. */
  hello: LinkHello | undefined;
  /** The headers of the peer, which precede its hello. */
  headers: Headers | undefined;
  /** When a message was sent after which nothing has arrived on this link; 0 when there is no such message. */
  unansweredMs = 0;
  /** When the peer was pinged; 0 when no ping is unanswered. */
  pingedMs = 0;
  /**
   * The peer has dialed new links since the last frame. It does so after losing this one, which this side may notice
   * only after a timeout.
   */
  mayBeLost = false;
  /** The number of pings that were answered. */
  pongs = 0;
  /** A newer link has replaced this one. Messages that it still delivers are used, and its end is not an error. */
  isRetired = false;
  private readonly owner: PeerLinkOwner;
  private isOver = false;
  private pings = 0;
  /** Most large batches are one message, whose header gives its size. */
  private readonly large = new LargeBatchAssembler((first) => messageBytesAt(first, 0));

  constructor(owner: PeerLinkOwner, trafficClass: LinkClass, isDialed: boolean) {
    this.owner = owner;
    this.trafficClass = trafficClass;
    this.isDialed = isDialed;
    this.out = new FrameQueue((bytes) => owner.count(bytes), owner.pacer);
  }

  /** Whether the link has neither ended nor been replaced. */
  get isUsable(): boolean {
    return !this.isOver && !this.isRetired;
  }

  /** Handles the frames of the peer until the stream ends. Never rejects. */
  async read(frames: AsyncIterable<unknown>): Promise<void> {
    try {
      for await (const frame of frames) {
        if (this.isOver) break;
        this.onFrame(frame);
      }
      this.finish();
    } catch (error) {
      this.break(RpcError.from(error));
    }
  }

  /** Sends a ping, and returns its number on this link, starting at 1. The peer answers pings in order. */
  ping(): number {
    this.pings += 1;
    this.out.push(PING_FRAME);
    return this.pings;
  }

  /**
   * Call when something is about to be sent. Pings a peer that has not answered for a while, and returns true when it has not
   * answered the ping in time either.
   *
   * @param probedMs the time of the last call for this peer
   */
  probe(nowMs: number, probedMs: number, { pingAfterMs, silenceMsMax }: PeerNetworkOptions): boolean {
    // After a long gap, in which this process may have been paused, a reply may still be unread.
    if (this.pingedMs !== 0 && nowMs - probedMs > silenceMsMax / 2) this.pingedMs = nowMs - silenceMsMax / 2;
    if (this.unansweredMs === 0) this.unansweredMs = nowMs;
    else if (this.pingedMs !== 0) return nowMs - this.pingedMs > silenceMsMax;
    else if (nowMs - this.unansweredMs > pingAfterMs) {
      this.pingedMs = nowMs;
      this.ping();
    }
    return false;
  }

  /**
   * Call when a newer link replaces this one. The director that dialed it ends it after the waiting frames. The other
   * one keeps it open until then, because frames in flight would be lost with the stream.
   */
  retire(): void {
    this.isRetired = true;
    if (this.isDialed) this.out.end();
  }

  /** Ends the link immediately. */
  break(error: RpcError): void {
    this.out.drop(error);
    if (this.isOver) return;
    this.isOver = true;
    this.large.clear();
    this.owner.onEnd(this, error);
  }

  private onFrame(frame: unknown): void {
    const { owner } = this;
    if (!Buffer.isBuffer(frame) || frame.length === 0) {
      owner.onViolation('a frame without bytes');
      return;
    }
    if (this.hello === undefined) {
      const hello = decodeHello(frame);
      if (hello === undefined) throw RpcError.of('MESSAGE_UNDECODABLE', 'the first frame of a link is not a hello');
      owner.onHello(this, hello);
      this.hello = hello;
    }
    this.unansweredMs = 0;
    this.pingedMs = 0;
    this.mayBeLost = false;
    owner.onReceived(this, frame.length);
    switch (frame[0]) {
      case FRAME_KIND.BATCH:
        this.onBatch(frame, 1);
        break;
      case FRAME_KIND.PART:
      case FRAME_KIND.LAST_PART:
        this.onPart(frame, frame[0] === FRAME_KIND.LAST_PART);
        break;
      case FRAME_KIND.PING:
        this.out.push(PONG_FRAME);
        break;
      case FRAME_KIND.PONG:
        this.pongs += 1;
        break;
      case FRAME_KIND.ALIVE:
        this.onAlive(frame);
        break;
      case FRAME_KIND.HANDOVER:
        this.onHandover(frame);
        break;
      default: // later versions may add kinds, which are ignored
    }
  }

  private onAlive(frame: Buffer): void {
    const epoch = decodeAlive(frame);
    if (epoch === undefined) this.owner.onViolation('a malformed node heartbeat');
    else this.owner.onAlive(epoch);
  }

  private onHandover(frame: Buffer): void {
    const note = decodeHandover(frame);
    if (note === undefined) this.owner.onViolation('a malformed reason for a leadership transfer');
    else this.owner.onHandover(note);
  }

  private onPart(frame: Buffer, isLast: boolean): void {
    this.large.add(frame.subarray(1));
    if (isLast) this.onBatch(this.large.finish(), 0);
  }

  private onBatch(bytes: Buffer, start: number): void {
    const envelopes = readMessages(bytes, start);
    if (envelopes === undefined) this.owner.onViolation('a malformed batch');
    else this.owner.onMessages(envelopes);
  }

  /** The peer has ended its side, because it has a newer link. It still receives the frames that wait here. */
  private finish(): void {
    if (this.isOver) return;
    this.isOver = true;
    this.out.end();
    this.owner.onEnd(this, undefined);
  }
}

/**
 * Chooses the link for the messages of one class. Messages on a new connection could overtake those on the old one. An
 * append out of order is rejected, and all entries in flight are then sent again. So the class moves to a better link
 * only when the peer has answered a ping that followed the last message. It moves immediately from a link on which the
 * peer has never answered, or which it seems to have lost, to one on which it has.
 */
export class ActiveLink {
  link: PeerLink | undefined;
  /** The number of the ping that followed the last message; 0 when there was none. */
  private lastPing = 0;

  /** The link for the next message, when `best` is the one to prefer. */
  choose(best: PeerLink | undefined): PeerLink | undefined {
    if (best === undefined || !this.avoids(best)) this.link = best;
    return this.link;
  }

  /** Whether the next message would use another link than `best`. */
  avoids(best: PeerLink): boolean {
    const { link } = this;
    return link !== undefined && link !== best && link.isUsable && !this.mayMove(link, best);
  }

  /** Call after a message was passed to the chosen link. A ping would overtake the frames of a large batch. */
  sent(best: PeerLink | undefined): void {
    const { link } = this;
    this.lastPing = link === undefined || link === best || link.out.hasLarge ? 0 : link.ping();
  }

  private mayMove(link: PeerLink, best: PeerLink): boolean {
    if ((link.hello === undefined || link.mayBeLost) && best.hello !== undefined) return true;
    return this.lastPing > 0 && link.pongs >= this.lastPing;
  }
}
