import { DeadlineTimer, formatAddress, processHealth, type SocketAddress, showsSlowPeer } from '../../base/index.js';
import type { CloseReason } from '../../transport/index.js';
import type { Dial } from './dial.js';
import { type PaceOptions, PeerPace } from './peer-pace.js';
import { DELAY_RETENTION_MS, RecentDelay } from './recent-delay.js';

/**
 * Decides when the outbound handshakes of a node start. A handshake costs both sides as much as many calls, so callers
 * that each reacted to a slow peer with their own would keep it slow. A dial waits, in order of arrival, while
 *
 * - another handshake with its peer is in progress,
 * - the peer's backoff runs, or
 * - the node has {@link HANDSHAKES_MAX} handshakes in progress.
 *
 * Dead and paused peers must not block the others, so an overdue handshake does not count against that limit. If nothing
 * has answered it, it does not block its peer either: its packets may have been lost while that was down.
 */
export class Dialer {
  private readonly options: PaceOptions;
  private readonly timer: DeadlineTimer;
  /** By address, the least recently used first. */
  private readonly peers = new Map<string, DialedPeer>();
  private readonly waiting = new Set<Dial>();
  /** The handshakes that count against the limit. */
  private readonly counted = new Set<Dial>();
  private latestAnswer: { readonly peer?: DialedPeer; readonly delay: RecentDelay };
  /** That of the latest answer from another peer. */
  private previousDelay: RecentDelay;
  private spareAtMs = Number.NEGATIVE_INFINITY;

  constructor(options: PaceOptions) {
    this.options = options;
    this.previousDelay = new RecentDelay(options.clock);
    this.latestAnswer = { delay: this.previousDelay };
    this.timer = new DeadlineTimer(options.clock, () => this.admit());
  }

  /** Whether recent answers were quick enough to allow calls that the node could do without. */
  get hasSpareTime(): boolean {
    return this.options.clock.nowMs() >= this.spareAtMs;
  }

  /** See {@link PeerPace.patienceMs}. */
  patienceMs(address: SocketAddress): number {
    return this.peerAt(address).pace.patienceMs;
  }

  /** The peer has completed a handshake or ended a silence after `elapsedMs`. A pause of this process is no delay of the answer. */
  onAnswer(address: SocketAddress, elapsedMs: number): void {
    const { clock } = this.options;
    const delayMs = elapsedMs - processHealth(clock).pausedSince(clock.nowMs() - elapsedMs);
    const peer = this.peerAt(address);
    if (peer !== this.latestAnswer.peer) this.previousDelay = this.latestAnswer.delay;
    this.latestAnswer = { peer, delay: new RecentDelay(clock) };
    this.latestAnswer.delay.add(delayMs);
    const pauseMs = Math.min(this.observedDelayMs / OPTIONAL_SHARE, OPTIONAL_PAUSE_MS_MAX);
    this.spareAtMs = Math.max(this.spareAtMs, clock.nowMs() + pauseMs);
    peer.pace.onAnswer(delayMs);
  }

  /** The process at an address is gone, and its handshakes, failures and delays say nothing about its successor. */
  forget(address: SocketAddress): void {
    this.peers.delete(formatAddress(address));
    this.admit();
  }

  /** Starts a dial now or later. Its owner must call {@link onOpen} or {@link onClosed}. */
  add(dial: Dial): void {
    this.waiting.add(dial);
    this.admit();
  }

  /**
   * The connection of a dial has opened.
   *
   * @param startedMs when its own handshake began. Waiting for DNS, other addresses or the fallback is not the peer's delay.
   */
  onOpen(dial: Dial, startedMs: number = dial.startedMs): void {
    if (!this.end(dial)) return;
    this.onAnswer(dial.address, this.options.clock.nowMs() - startedMs);
    this.admit();
  }

  /** The connection of a dial has closed, or is not needed anymore. */
  onClosed(dial: Dial, { reason, by, message }: CloseReason): void {
    dial.stopWatchingForPauses();
    if (!this.end(dial)) return;
    const peer = by === 'timeout' && showsSlowPeer(message) ? 'slow' : 'absent';
    if (reason === 'CONNECT_FAILED') this.peerAt(dial.address).pace.onFailure(peer);
    this.admit();
  }

  /** Returns whether the dial's handshake was running. */
  private end(dial: Dial): boolean {
    if (dial.isEnded) return false;
    dial.isEnded = true;
    if (this.stopWaiting(dial)) return false;
    const peer = this.peerAt(dial.address);
    if (peer.latest === dial) peer.latest = undefined;
    this.counted.delete(dial);
    return true;
  }

  /**
   * The delay that the last two peers to answer have in common. One late answer may be due to a lost packet or a slow peer,
   * but two suggest that this node or the whole cluster is slow.
   */
  private get observedDelayMs(): number {
    return Math.min(this.latestAnswer.delay.ms, this.previousDelay.ms);
  }

  /** A starved node expects a delay before it has any answer. */
  private readonly nodeDelayMs = (): number =>
    Math.max(this.observedDelayMs, processHealth(this.options.clock).scale(STARVED_DELAY_MS) - STARVED_DELAY_MS);

  private admit(): void {
    const nowMs = this.options.clock.nowMs();
    for (const dial of this.counted) if (dial.overdueMs <= nowMs) this.counted.delete(dial);
    for (const dial of this.waiting) {
      if (this.counted.size >= HANDSHAKES_MAX) {
        this.timer.fireBy(Math.min(...[...this.counted].map(({ overdueMs }) => overdueMs)), nowMs);
        return;
      }
      const peer = this.peerAt(dial.address);
      const dueMs = Math.max(peer.pace.retryAtMs, peer.latest?.blocksPeerUntilMs(nowMs) ?? nowMs);
      if (dueMs > nowMs) this.timer.fireBy(dueMs, nowMs);
      else this.start(dial, peer);
    }
  }

  private start(dial: Dial, peer: DialedPeer): void {
    this.stopWaiting(dial);
    this.counted.add(dial);
    peer.latest = dial;
    dial.start(this.options.clock, peer.pace);
  }

  /** Returns whether the dial was waiting. */
  private stopWaiting(dial: Dial): boolean {
    const wasWaiting = this.waiting.delete(dial);
    if (this.waiting.size === 0) this.timer.stop();
    return wasWaiting;
  }

  private peerAt(address: SocketAddress): DialedPeer {
    const key = formatAddress(address);
    const { peers } = this;
    const nowMs = this.options.clock.nowMs();
    const peer = peers.get(key) ?? {
      pace: new PeerPace(this.options, this.nodeDelayMs),
      latest: undefined,
      usedMs: nowMs,
    };
    peer.usedMs = nowMs;
    peers.delete(key);
    peers.set(key, peer);
    for (const [oldest, { usedMs }] of peers) {
      if (nowMs - usedMs < DELAY_RETENTION_MS) break;
      peers.delete(oldest);
    }
    return peer;
  }
}

interface DialedPeer {
  pace: PeerPace;
  /** The handshake that started last, until it ends. */
  latest: Dial | undefined;
  usedMs: number;
}

/** More concurrent handshakes would only delay each other, and the node's calls. */
export const HANDSHAKES_MAX = 64;
/** The expected delay grows by this much with each step of the starvation factor. */
const STARVED_DELAY_MS = 500;
/** The share of its time that a node may spend waiting for optional handshakes. */
const OPTIONAL_SHARE = 0.05;
const OPTIONAL_PAUSE_MS_MAX = 30_000;
