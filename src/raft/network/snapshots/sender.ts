import {
  type Clock,
  FlotillaError,
  IdleTimer,
  isPermanentRejection,
  type Logger,
  type NodeId,
  pause,
  type Random,
  RpcError,
} from '../../../base/index.js';
import { backoffMs, methodRef, type NodeChannel, watchAnswer } from '../../../rpc/index.js';
import type { InstallSnapshot } from '../../core/message.js';
import type { MemberId } from '../../log-entry.js';
import type { GroupId } from '../../replicated-group.js';
import type { SnapshotPart, SnapshotStore, StoredSnapshot } from '../../snapshot-store.js';
import type { PeerNetworkCounters } from '../counters.js';
import type { SnapshotTransferOptions } from '../options.js';
import { RaftService } from '../service.js';
import { type ChunkDeflate, ChunkPacker, inChunks } from './chunk-packer.js';
import { decodeProgress, encodeBegin, encodeChunk, encodeEnd } from './frames.js';

export interface SnapshotSenderHost {
  readonly clusterId: string;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly counters: PeerNetworkCounters;
  readonly transfer: SnapshotTransferOptions;
  readonly zip: ChunkDeflate;
  readonly throttle: Throttle;
  /** The channel to a node; `undefined` when its address is not known. */
  channelTo(node: NodeId): NodeChannel | undefined;
}

/** A snapshot to send, and its receiver. */
export interface SnapshotRequest {
  readonly to: NodeId;
  readonly group: GroupId;
  readonly from: MemberId;
  readonly message: InstallSnapshot;
  readonly store: SnapshotStore;
}

/** Transfers a snapshot to one member. It resumes the transfer when a connection breaks. */
export class SnapshotSender {
  private readonly host: SnapshotSenderHost;
  private request: SnapshotRequest;
  /** Aborted when the transfer is abandoned. */
  private readonly ending = new AbortController();
  /** Aborted when a newer message replaces the one of the current attempt. */
  private renewal = new AbortController();
  /** The bytes that the receiver has confirmed. */
  private receivedBytes = 0;
  /** The snapshot that is sent. Its bytes are verified when they are read. */
  private stored: StoredSnapshot | undefined;
  /** The error of this member's own snapshot store, which ends the transfer. */
  private unreadable: unknown;

  constructor(host: SnapshotSenderHost, request: SnapshotRequest) {
    this.host = host;
    this.request = request;
  }

  /**
   * Resolves when the receiver has stored the snapshot and its group has got the message.
   *
   * @throws RpcError the error of the last attempt; FlotillaError of the snapshot store
   */
  async run(): Promise<void> {
    const { host } = this;
    let failures = 0;
    for (;;) {
      const receivedBefore = this.receivedBytes;
      this.renewal = new AbortController();
      try {
        this.stored ??= await this.findStored();
        return await this.attempt(this.stored);
      } catch (error) {
        if (this.unreadable !== undefined) throw this.unreadable;
        if (this.renewal.signal.aborted && !this.ending.signal.aborted) continue;
        failures = this.receivedBytes > receivedBefore ? 1 : failures + 1;
        if (failures >= host.transfer.attemptsMax || !this.isRetryable(error)) throw error;
        host.counters.snapshotRetries += 1;
        host.logger.debug(
          { peer: this.request.to, receivedBytes: this.receivedBytes, error: error.message },
          'the transfer of a snapshot was interrupted',
        );
        const pauseMs = error.retryAfterMs ?? backoffMs(RETRY, failures - 1, host.random.float());
        await pause(host.clock, pauseMs, this.ending.signal);
      }
    }
  }

  /**
   * The leader has sent the message again. When it has a newer term or a newer snapshot, it replaces the one in
   * progress.
   */
  renew(request: SnapshotRequest): void {
    const { term, meta } = this.request.message;
    if (request.message.term <= term && request.message.meta.index <= meta.index) return;
    this.request = request;
    this.stored = undefined;
    this.renewal.abort(RpcError.of('CANCELLED_BY_CALLER', 'a newer snapshot is sent instead'));
  }

  /** Aborts the transfer. */
  stop(error: RpcError): void {
    this.ending.abort(error);
  }

  private async findStored(): Promise<StoredSnapshot> {
    const { store, message } = this.request;
    const stored = await store.latest('ends');
    if (stored !== undefined && stored.meta.index >= message.meta.index) return stored;
    throw new FlotillaError('SNAPSHOT_CORRUPT', `snapshot ${message.meta.index} is damaged or missing`);
  }

  private isRetryable(error: unknown): error is RpcError {
    return error instanceof RpcError && !isPermanentRejection(error) && !this.ending.signal.aborted;
  }

  private async attempt(stored: StoredSnapshot): Promise<void> {
    const { host, request, ending } = this;
    if (ending.signal.aborted) throw ending.signal.reason;
    const channel = host.channelTo(request.to);
    if (channel === undefined) throw RpcError.of('NOT_CONNECTED', `the address of ${request.to} is not known`);
    const stalled = new AbortController();
    const signal = AbortSignal.any([ending.signal, this.renewal.signal, stalled.signal]);
    /** The start offset from the receiver; `undefined` when the attempt ends before that. */
    const start = Promise.withResolvers<number | undefined>();
    // The idle timeout of QUIC only notices a dead connection, but not a peer that stores nothing.
    const idle = new IdleTimer(host.clock, host.transfer.stallMs, () =>
      stalled.abort(
        RpcError.of('CONNECTION_LOST', `the transfer has made no progress for ${host.transfer.stallMs} ms`),
      ),
    );
    // The receiver sends the start offset immediately.
    const first = watchAnswer(channel, host.clock);
    const frames = this.frames(stored, start.promise, idle);
    try {
      const options = { priority: 'bulk', timeoutMs: 0, waitForReady: true, signal } as const;
      for await (const frame of channel.bidiStream(SNAPSHOT, frames, options)) {
        const progress = decodeProgress(frame);
        if (progress === undefined)
          throw RpcError.of('PEER_VIOLATION', `${request.to} answered a chunk with an unknown frame`);
        if (progress.receivedBytes === undefined) {
          host.counters.snapshotsSent += 1;
          return;
        }
        idle.restart();
        first.cancel();
        this.receivedBytes = progress.receivedBytes;
        start.resolve(progress.receivedBytes);
      }
      throw RpcError.of('CONNECTION_LOST', `${request.to} ended the transfer before the snapshot was complete`);
    } finally {
      idle.stop();
      first.cancel();
      start.resolve(undefined);
    }
  }

  /** The frames of the transfer. They begin at the offset that `start` resolves to. */
  private async *frames(
    stored: StoredSnapshot,
    start: Promise<number | undefined>,
    idle: IdleTimer,
  ): AsyncGenerator<Uint8Array, void, void> {
    const { host, request } = this;
    const message: InstallSnapshot = { ...request.message, meta: stored.meta };
    yield encodeBegin({ clusterId: host.clusterId, group: request.group, from: request.from, message });
    let offset = await start;
    if (offset === undefined) return;
    if (offset > 0) host.counters.snapshotsResumed += 1;
    const packer = new ChunkPacker(host.zip, host.transfer.compressAboveBytes);
    // With a low limit on bytes per second, a large chunk would take so long that the transfer seemed to make no
    // progress.
    const chunkBytes = Math.max(CHUNK_BYTES_MIN, Math.min(host.transfer.chunkBytes, host.transfer.bytesPerSecond / 4));
    // The channel copies a frame before it asks for the next. Allocating each frame would trigger garbage collection,
    // which pauses the leader for a millisecond or two, twenty times a second.
    let longest: Buffer | undefined;
    for await (const { bytes: plain, checksum } of inChunks(this.read(stored, offset), Math.floor(chunkBytes))) {
      const chunk = await packer.pack(plain, offset, checksum);
      offset += plain.length;
      host.counters.snapshotBytes += plain.length;
      host.counters.snapshotBytesSent += chunk.bytes.length;
      const frame = encodeChunk(chunk, longest);
      if (frame.length > (longest?.length ?? 0)) longest = frame;
      yield frame;
      idle.restart();
      const waitMs = host.throttle.reserve(chunk.bytes.length);
      if (waitMs >= 1) await pause(host.clock, waitMs, this.ending.signal);
      idle.restart();
    }
    yield encodeEnd({ sizeBytes: stored.sizeBytes, checksum: stored.checksum });
  }

  /** Reads the snapshot, and remembers errors of the store, which no further attempt can avoid. */
  private async *read(stored: StoredSnapshot, offset: number): AsyncGenerator<SnapshotPart, void, void> {
    const { store } = this.request;
    try {
      if (store.readParts !== undefined) yield* store.readParts(stored.meta, offset);
      else for await (const bytes of store.read(stored.meta, offset)) yield { bytes };
    } catch (error) {
      this.unreadable = error;
      throw error;
    }
  }
}

/** Limits the bytes per second of all transfers that share it. */
export class Throttle {
  private readonly clock: Clock;
  private readonly bytesPerSecond: number;
  /** The time at which all reserved bytes have been sent. */
  private freeMs = 0;

  /** @param bytesPerSecond `Infinity` for no limit */
  constructor(clock: Clock, bytesPerSecond: number) {
    this.clock = clock;
    this.bytesPerSecond = bytesPerSecond;
  }

  /**
   * Reserves time for `bytes`, which may be sent immediately. Returns how long to wait before the next ones, in
   * milliseconds.
   */
  reserve(bytes: number): number {
    const nowMs = this.clock.nowMs();
    this.freeMs = Math.max(this.freeMs, nowMs) + (bytes * 1_000) / this.bytesPerSecond;
    return this.freeMs - nowMs;
  }
}

const SNAPSHOT = methodRef(RaftService, 'snapshot');
const CHUNK_BYTES_MIN = 4_096;
const RETRY = { baseMs: 50, maxMs: 2_000 };
