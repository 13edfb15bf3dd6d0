/**
 * The data of a large entry can cross the network before the entry is appended, on a stream of its own. The append then
 * carries a reference in its place:
 *
 * ```
 *   u32 0 · u32 bytes of the data · 16 random bytes
 * ```
 *
 * No real data begins like that, because it would be a list without commands. If the receiver does not have the data, it
 * drops the append. Raft repairs that like any loss, and a reference is used only once.
 */
import { type AbortSource, type Clock, Denque, type NodeId, type Random, type Timer } from '../../base/index.js';
import { methodRef, type NodeChannel, watchAnswer } from '../../rpc/index.js';
import type { AppendRequest } from '../core/message.js';
import type { LogEntry } from '../log-entry.js';
import type { MessageEnvelope } from './decode-messages.js';
import { FrameQueue } from './frame-queue.js';
import { assembleParts, LargeFrames } from './large-batch.js';
import { PART_BYTES_MAX, type PartPacer } from './part-pacer.js';
import { RaftService } from './service.js';

/** A director with this header on its links serves `RaftService.ahead`. */
export const AHEAD_HEADER = 'flotilla-data-ahead';

export type AppendEnvelope = MessageEnvelope & { readonly message: AppendRequest };

export interface AheadSenderParts {
  readonly clock: Clock;
  readonly random: Random;
  readonly pacer: PartPacer;
  readonly compressAboveBytes: number;
  /** Passes an append on to the link. */
  send(envelope: AppendEnvelope): void;
}

/** Sends data ahead to one peer, in order, and replaces it in the appends. */
export class AheadSender {
  private readonly parts: AheadSenderParts;
  /** The data that the peer has or is receiving. */
  private readonly references = new WeakMap<Uint8Array, Uint8Array>();
  private readonly unconfirmed = new Denque<Transfer>();
  /** Appends whose data is still on its way, and the later ones of their groups. */
  private held: AppendEnvelope[] = [];
  /** Stays open for a moment after the last confirmation, because a new stream needs new buffers and windows. */
  private call: { readonly frames: FrameQueue; readonly abort: AbortController } | undefined;
  /** Watches the connection while data is unconfirmed, and afterwards ends the call. */
  private timer: Pick<Timer, 'cancel'> | undefined;

  constructor(parts: AheadSenderParts) {
    this.parts = parts;
  }

  /** Resolves with whether the peer has received the data. */
  sendData(channel: NodeChannel, data: Uint8Array): Promise<boolean> {
    const reference = Buffer.concat([Buffer.alloc(HEAD_BYTES), this.parts.random.bytes(ID_BYTES)]);
    reference.writeUInt32LE(data.length, LENGTH_AT);
    this.references.set(data, reference);
    this.call ??= this.open(channel);
    if (this.unconfirmed.length === 0) {
      this.timer?.cancel();
      // The links may use a connection that the peer has dialed, and then reveal nothing about this one.
      this.timer = watchAnswer(channel, this.parts.clock);
    }
    const parts = new LargeFrames([reference, data], REFERENCE_BYTES + data.length, PART_BYTES_MAX);
    this.call.frames.pushLarge(parts, () => undefined);
    return new Promise((resolve) => this.unconfirmed.push({ data, resolve }));
  }

  sendAppend(envelope: AppendEnvelope): void {
    const { message } = envelope;
    if (this.mustWait(envelope)) this.held.push(envelope);
    else if (!message.entries.some(({ data }) => this.references.has(data))) this.parts.send(envelope);
    else {
      const entries = message.entries.map((entry) => this.withReference(entry));
      this.parts.send({ ...envelope, message: { ...message, entries, hasReferences: true } });
    }
  }

  /** Abandons the transfers in progress, whose appends then carry the data themselves. */
  abandon(): void {
    const { call } = this;
    this.call = undefined;
    this.timer?.cancel();
    call?.abort.abort();
    call?.frames.drop();
    for (let transfer = this.unconfirmed.shift(); transfer !== undefined; transfer = this.unconfirmed.shift()) {
      this.references.delete(transfer.data);
      transfer.resolve(false);
    }
    this.release();
  }

  private mustWait({ group, message }: AppendEnvelope): boolean {
    if (this.unconfirmed.length === 0) return false;
    if (this.held.some((earlier) => earlier.group === group)) return true;
    return this.unconfirmed.toArray().some(({ data }) => message.entries.some((entry) => entry.data === data));
  }

  private withReference(entry: LogEntry): LogEntry {
    const data = this.references.get(entry.data);
    this.references.delete(entry.data);
    return data === undefined ? entry : { ...entry, data };
  }

  private open(channel: NodeChannel): NonNullable<AheadSender['call']> {
    const { pacer, compressAboveBytes: compress } = this.parts;
    const call = { frames: new FrameQueue(() => undefined, pacer), abort: new AbortController() };
    const options = { priority: 'data', timeoutMs: 0, compress, signal: call.abort.signal } as const;
    const read = async (): Promise<void> => {
      for await (const _ of channel.bidiStream(AHEAD, call.frames, options)) if (this.call === call) this.onConfirmed();
    };
    const onEnd = (): void => {
      if (this.call === call) this.abandon();
    };
    read().then(onEnd, onEnd);
    return call;
  }

  private onConfirmed(): void {
    this.unconfirmed.shift()?.resolve(true);
    if (this.unconfirmed.length === 0) {
      this.timer?.cancel();
      this.timer = this.parts.clock.setTimer(LINGER_MS, () => this.endCall(), { unref: true });
    }
    this.release();
  }

  private endCall(): void {
    this.call?.frames.end();
    this.call = undefined;
  }

  private release(): void {
    const { held } = this;
    this.held = [];
    for (const envelope of held) this.sendAppend(envelope);
  }
}

interface Transfer {
  readonly data: Uint8Array;
  readonly resolve: (hasArrived: boolean) => void;
}

/** Keeps the data that leaders have sent ahead, until their appends refer to it. */
export class AheadReceiver {
  /** Oldest first. */
  private readonly kept = new Map<string, { readonly data: Buffer; readonly expiry: Timer }>();
  private readonly clock: Clock;
  private readonly bytesMax: number;
  private bytes = 0;

  constructor(clock: Clock, bytesMax: number) {
    this.clock = clock;
    this.bytesMax = bytesMax;
  }

  /** Confirms the data of each entry with an empty message. @throws RpcError `MESSAGE_UNDECODABLE` */
  async *serve(from: NodeId, frames: AsyncIterable<unknown>, draining?: AbortSource): AsyncIterable<Uint8Array> {
    for await (const bytes of assembleParts(frames, announcedBytes)) {
      this.keep(referenceKey(from, bytes.subarray(0, REFERENCE_BYTES)), bytes.subarray(REFERENCE_BYTES));
      yield new Uint8Array(0);
      if (draining?.aborted === true) return;
    }
  }

  /** Returns the append with its data; `undefined` if some of that is missing. */
  resolve(from: NodeId, { hasReferences: _, ...append }: AppendRequest): AppendRequest | undefined {
    const entries: LogEntry[] = [];
    for (const entry of append.entries) {
      const data = isReference(entry) ? this.take(referenceKey(from, entry.data)) : entry.data;
      if (data === undefined) return undefined;
      entries.push({ ...entry, data });
    }
    return { ...append, entries };
  }

  close(): void {
    for (const key of this.kept.keys()) this.take(key);
  }

  private keep(key: string, data: Buffer): void {
    this.take(key);
    this.kept.set(key, { data, expiry: this.clock.setTimer(KEEP_MS, () => this.take(key), { unref: true }) });
    this.bytes += data.length;
    for (const oldest of this.kept.keys()) {
      if (this.bytes <= this.bytesMax) break;
      this.take(oldest);
    }
  }

  private take(key: string): Buffer | undefined {
    const kept = this.kept.get(key);
    if (kept === undefined) return undefined;
    this.kept.delete(key);
    this.bytes -= kept.data.length;
    kept.expiry.cancel();
    return kept.data;
  }
}

function isReference({ type, data }: LogEntry): boolean {
  return (
    type === 'commands' && data.length === REFERENCE_BYTES && data.subarray(0, LENGTH_AT).every((byte) => byte === 0)
  );
}

/** The size of a reference and its data. The log keeps the whole buffer, so that should not be larger. */
function announcedBytes(firstPart: Buffer): number {
  return firstPart.length < HEAD_BYTES ? 0 : REFERENCE_BYTES + firstPart.readUInt32LE(LENGTH_AT);
}

function referenceKey(from: NodeId, reference: Uint8Array): string {
  return `${from} ${Buffer.from(reference).toString('hex')}`;
}

const AHEAD = methodRef(RaftService, 'ahead');
const LENGTH_AT = 4;
const HEAD_BYTES = 8;
const ID_BYTES = 16;
const REFERENCE_BYTES = HEAD_BYTES + ID_BYTES;
const LINGER_MS = 500;
/** Data that is never appended, because its command timed out or its leader was deposed, is dropped after this time. */
const KEEP_MS = 60_000;
