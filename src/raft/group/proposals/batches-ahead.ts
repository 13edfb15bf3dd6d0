import { quorumValue } from '../../core/membership/quorum.js';
import type { GroupHost } from '../parts.js';
import type { PendingBatch } from './pending-batch.js';

/**
 * Large batches whose payload is sent to the followers before it is appended. An entry waits for all entries before it, so
 * on a slow link one large value in the log would delay every other write for seconds.
 */
export class BatchesAhead {
  /** Each batch, with the end of its transfer to a quorum. */
  private readonly transfers = new Map<PendingBatch, Promise<void>>();
  private readonly arrived = new Set<PendingBatch>();
  private readonly host: GroupHost;
  private bytes = 0;

  constructor(host: GroupHost) {
    this.host = host;
  }

  get count(): number {
    return this.transfers.size;
  }

  get batches(): PendingBatch[] {
    return [...this.transfers.keys()];
  }

  /** Returns false if the batch has to be appended immediately. */
  send(batch: PendingBatch): boolean {
    const { payload } = batch;
    if (this.bytes + payload.length > this.host.options.raft.uncommittedBytesMax) return false;
    // A retry shares the transfer of the first attempt.
    const first = this.batches.find((other) => Buffer.compare(other.payload, payload) === 0);
    const transfer = first === undefined ? this.sendToQuorum(payload) : this.transfers.get(first);
    if (transfer === undefined) return false;
    this.transfers.set(batch, transfer);
    this.bytes += payload.length;
    batch.isAhead = true;
    void transfer.then(() => {
      if (this.transfers.has(batch)) this.arrived.add(batch);
      this.host.wake();
    });
    return true;
  }

  /** Removes a batch that can be appended now. */
  shiftArrived(): PendingBatch | undefined {
    if (this.arrived.size === 0) return undefined;
    const [batch] = this.arrived;
    if (batch !== undefined) this.remove(batch);
    return batch;
  }

  remove(batch: PendingBatch): void {
    this.transfers.delete(batch);
    this.arrived.delete(batch);
    this.bytes -= batch.payload.length;
    batch.isAhead = false;
  }

  /** Resolves when a quorum has the payload, or no more members will get it. A member that is behind gets it with the entry. */
  private sendToQuorum(payload: Uint8Array): Promise<void> | undefined {
    const { id: self, config, commit, peers } = this.host.core.status();
    const receivers = peers.filter(({ state, next }) => state === 'replicate' && next > commit);
    if (receivers.length === 0) return undefined;
    const holders = new Set([self]);
    return new Promise((resolve) => {
      const transfers = receivers.map(async ({ id }) => {
        if (await this.host.sendAhead(id, payload)) holders.add(id);
        if (quorumValue(config, (voter) => Number(holders.has(voter))) > 0) resolve();
      });
      void Promise.all(transfers).then(() => resolve());
    });
  }
}
