import { FlotillaError, type NodeId, RpcError } from '../../../base/index.js';
import type { CallContext } from '../../../rpc/index.js';
import type { GroupInbox } from '../../group/network.js';
import { type SnapshotMeta, sameSnapshot } from '../../log-entry.js';
import type { GroupId } from '../../replicated-group.js';
import type { SnapshotDraft } from '../../snapshot-store.js';
import type { PeerNetworkCounters } from '../counters.js';
import type { SnapshotTransferOptions } from '../options.js';
import { callingDirector } from '../service.js';
import { type ChunkDeflate, unpackChunk } from './chunk-packer.js';
import { decodeTransfer, encodeProgress, type TransferBegin, type TransferChunk } from './frames.js';

export interface SnapshotReceiverHost {
  readonly counters: PeerNetworkCounters;
  readonly transfer: SnapshotTransferOptions;
  readonly zip: ChunkDeflate;
  /** @throws RpcError `CLUSTER_MISMATCH` */
  checkCluster(clusterId: string, context: CallContext): void;
  inboxOf(group: GroupId): GroupInbox | undefined;
}

/** A transfer in progress. */
interface RunningTransfer {
  readonly begin: TransferBegin;
  /** Ends the transfer soon. */
  stop(): void;
  readonly ended: Promise<void>;
}

/**
 * Receives snapshots for the groups of this director, one for each group at a time. The bytes that have arrived outlive
 * the connection, and the next attempt continues after them.
 */
export class SnapshotReceiver {
  private readonly host: SnapshotReceiverHost;
  private readonly running = new Map<GroupId, RunningTransfer>();
  /** The drafts of transfers that are in progress or were interrupted. */
  private readonly drafts = new Map<GroupId, SnapshotDraft>();
  private isClosed = false;

  constructor(host: SnapshotReceiverHost) {
    this.host = host;
  }

  /** Handles one transfer. Yields the frames for the sender. */
  async *serve(frames: AsyncIterable<unknown>, context: CallContext): AsyncGenerator<Uint8Array, void, void> {
    const from = callingDirector(context);
    const incoming = frames[Symbol.asyncIterator]();
    const first = decodeTransfer((await incoming.next()).value);
    if (first?.type !== 'begin')
      throw RpcError.of('MESSAGE_UNDECODABLE', 'the first frame of a snapshot transfer is missing');
    this.host.checkCluster(first.clusterId, context);
    const inbox = this.host.inboxOf(first.group);
    if (inbox === undefined) throw RpcError.of('GROUP_UNKNOWN', `no group ${first.group} runs here`);
    const leave = await this.enter(first, () => void incoming.return?.());
    try {
      yield* this.receive(inbox, from, first, incoming);
    } catch (error) {
      throw asRpcError(error);
    } finally {
      leave();
      void incoming.return?.();
    }
  }

  /** The bytes that have arrived of the snapshot that a group is receiving; `undefined` when it receives none. */
  receivedBytes(group: GroupId): number | undefined {
    return this.running.has(group) ? (this.drafts.get(group)?.receivedBytes ?? 0) : undefined;
  }

  /** Ends all transfers. */
  close(): void {
    this.isClosed = true;
    for (const transfer of this.running.values()) transfer.stop();
    // The received bytes stay on the disk, so that the transfer can continue after a restart.
    for (const draft of this.drafts.values()) void draft.close().catch(() => undefined);
    this.drafts.clear();
  }

  private async *receive(
    inbox: GroupInbox,
    from: NodeId,
    begin: TransferBegin,
    incoming: AsyncIterator<unknown>,
  ): AsyncGenerator<Uint8Array, void, void> {
    const draft = await this.draftFor(inbox, begin.message.meta);
    yield encodeProgress(draft.receivedBytes);
    for (;;) {
      const { value, done } = await incoming.next();
      if (done === true || this.isClosed)
        throw RpcError.of('CONNECTION_LOST', 'the transfer ended before the snapshot was complete');
      const frame = decodeTransfer(value);
      if (frame?.type === 'chunk') {
        await this.write(inbox, draft, frame);
        yield encodeProgress(draft.receivedBytes);
      } else if (frame?.type === 'end') {
        this.drafts.delete(inbox.id);
        await draft.finish(frame.sizeBytes, frame.checksum);
        this.host.counters.snapshotsReceived += 1;
        inbox.receive(from, begin.from, begin.message);
        yield encodeProgress(undefined);
        return;
      } else throw RpcError.of('MESSAGE_UNDECODABLE', 'a frame of a snapshot transfer cannot be decoded');
    }
  }

  /** Writes a chunk to the draft. A damaged chunk ends the transfer, but the chunks before it stay. */
  private async write(inbox: GroupInbox, draft: SnapshotDraft, chunk: TransferChunk): Promise<void> {
    if (chunk.offset !== draft.receivedBytes) {
      throw RpcError.of(
        'PEER_VIOLATION',
        `a chunk begins at ${chunk.offset}, but ${draft.receivedBytes} bytes were received`,
      );
    }
    this.host.counters.snapshotBytesReceived += chunk.bytes.length;
    const { plain, checksums } = await unpackChunk(this.host.zip, chunk);
    try {
      await draft.write(plain, checksums);
    } catch (error) {
      // A part of the chunk may have been written.
      this.drafts.delete(inbox.id);
      await draft.discard().catch(() => undefined);
      throw error;
    }
  }

  /** The draft of an earlier attempt at the same snapshot, or a new one. */
  private async draftFor(inbox: GroupInbox, meta: SnapshotMeta): Promise<SnapshotDraft> {
    const left = this.drafts.get(inbox.id);
    if (left !== undefined && sameSnapshot(left.meta, meta)) return left;
    this.drafts.delete(inbox.id);
    await left?.discard().catch(() => undefined);
    const draft = await inbox.snapshots.draft(meta);
    this.drafts.set(inbox.id, draft);
    return draft;
  }

  /**
   * Ends an earlier transfer to the group and waits for its end. Its connection broke, or the leader has a newer
   * snapshot. Returns a function to call at the end of the new transfer.
   */
  private async enter(begin: TransferBegin, stop: () => void): Promise<() => void> {
    const { group } = begin;
    for (let before = this.running.get(group); before !== undefined; before = this.running.get(group)) {
      if (before.begin.message.term > begin.message.term) {
        throw RpcError.of('OVERLOADED', 'the group is receiving a snapshot from a newer leader', {
          retryAfterMs: BUSY_MS,
        });
      }
      before.stop();
      await before.ended;
    }
    if (this.isClosed) throw RpcError.of('CLOSED', 'the director is closing');
    if (this.running.size >= this.host.transfer.receiversMax) {
      const message = `${this.running.size} snapshots are already being received`;
      throw RpcError.of('OVERLOADED', message, { retryAfterMs: BUSY_MS });
    }
    const { promise: ended, resolve: end } = Promise.withResolvers<void>();
    this.running.set(group, { begin, stop, ended });
    return () => {
      this.running.delete(group);
      end();
    };
  }
}

/** The error to send when this director's disk has failed. */
function asRpcError(error: unknown): RpcError {
  if (!(error instanceof FlotillaError)) return RpcError.from(error);
  const reason = error.code === 'DISK_FULL' ? 'DISK_FULL' : 'HANDLER_FAILED';
  return RpcError.of(reason, `the snapshot cannot be stored: ${error.message}`, { cause: error });
}

const BUSY_MS = 500;
