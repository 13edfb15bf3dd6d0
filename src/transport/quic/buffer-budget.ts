import { CLOSE_CODES, LIMITS, Quota } from '../../base/index.js';
import type { CloseReason } from '../connection.js';

/**
 * Limits the memory of a node for bytes that its peers have not read yet, for messages that have arrived in part, for
 * the streams that they have opened, and for what quiche holds. All connections of all sockets of the node share it.
 * When it is full, the peer that holds most loses the connection that holds most. Connections are added up by certificate,
 * because a peer can have many.
 *
 * Messages whose calls are in progress count, too ({@link take}). No peer gets more memory for them than is left for the others,
 * and at least a quarter of the budget is always left for the connections.
 */
export class BufferBudget {
  readonly bytesMax: number;
  usedBytes = 0;
  /** Connections that were closed to make room. */
  evictions = 0;
  private readonly accounts = new Set<BufferAccount>();
  private readonly requests: Quota;

  constructor(bytesMax: number) {
    this.bytesMax = bytesMax;
    this.requests = new Quota(bytesMax * REQUESTS_SHARE);
  }

  /** Counts a message whose call begins. Returns false when there is no memory left for messages of this peer. */
  take(fingerprint: string, bytes: number): boolean {
    if (!this.requests.take(fingerprint, bytes)) return false;
    this.makeRoom();
    return true;
  }

  /** The call has ended. */
  give(fingerprint: string, bytes: number): void {
    this.requests.give(fingerprint, bytes);
  }

  open(owner: BufferOwner): BufferAccount {
    const account = new BufferAccount(this, owner, () => this.accounts.delete(account));
    this.accounts.add(account);
    return account;
  }

  /** Closes connections until the rest fits. O(connections), but only when the budget is full. */
  makeRoom(): void {
    while (this.isFull) {
      const largest = this.largest();
      if (largest === undefined) return;
      this.evictions += 1;
      largest.evict(this.bytesMax);
    }
  }

  get isFull(): boolean {
    return this.usedBytes + this.requests.total > this.bytesMax;
  }

  private largest(): BufferAccount | undefined {
    const byPeer = new Map<string, { bytes: number; largest: BufferAccount }>();
    let most: { bytes: number; largest: BufferAccount } | undefined;
    for (const account of this.accounts) {
      if (account.bytes === 0) continue;
      const peer = byPeer.get(account.peer) ?? { bytes: this.requests.of(account.peer), largest: account };
      byPeer.set(account.peer, peer);
      peer.bytes += account.bytes;
      if (account.bytes > peer.largest.bytes) peer.largest = account;
      if (most === undefined || peer.bytes > most.bytes) most = peer;
    }
    return most?.largest;
  }
}

/** A connection, as far as the budget knows it. */
export interface BufferOwner {
  readonly peer: { readonly fingerprint: string } | undefined;
  refuse(reason: CloseReason): void;
}

/** What one connection holds. */
export class BufferAccount {
  bytes = 0;
  /** The part of `bytes` for messages that have arrived in part. */
  keptBytes = 0;
  private hiddenBytes = 0;
  private isOpen = true;
  private readonly budget: BufferBudget;
  private readonly owner: BufferOwner;
  private readonly onClose: () => void;

  constructor(budget: BufferBudget, owner: BufferOwner, onClose: () => void) {
    this.budget = budget;
    this.owner = owner;
    this.onClose = onClose;
  }

  get peer(): string {
    return this.owner.peer?.fingerprint ?? '';
  }

  /** Counts bytes that are held (positive) or were freed (negative). This may close connections, also this one. */
  change(bytes: number): void {
    if (!this.isOpen) return;
    const { budget } = this;
    this.bytes += bytes;
    budget.usedBytes += bytes;
    if (bytes > 0 && budget.isFull) budget.makeRoom();
  }

  /** Like `change`, for messages that have arrived in part. Returns false, and counts nothing, if there are too many. */
  keep(bytes: number): boolean {
    if (bytes > 0 && this.keptBytes + bytes > LIMITS.reassemblyBytesMax) return false;
    this.keptBytes += bytes;
    this.change(bytes);
    return this.isOpen;
  }

  /**
   * Estimates what quiche holds for the peer: bytes that have arrived and that nobody has read. They belong to streams that
   * are paused or have gaps, or to frames of which quiche keeps any number (CVE-2024-1765). A quarter of the traffic counts
   * as headers, acknowledgements and repeated packets. Called about once a second.
   */
  countHidden(receivedBytes: number, readBytes: number, sentBytes: number): void {
    const hiddenBytes = Math.max(0, receivedBytes - readBytes - (readBytes + sentBytes) / 4 - HIDDEN_BYTES_MIN);
    const change = hiddenBytes - this.hiddenBytes;
    this.hiddenBytes = hiddenBytes;
    if (change !== 0) this.change(change);
  }

  /** The connection has ended, and frees everything. */
  close(): void {
    if (!this.isOpen) return;
    this.isOpen = false;
    this.budget.usedBytes -= this.bytes;
    this.bytes = 0;
    this.onClose();
  }

  evict(bytesMax: number): void {
    this.owner.refuse({
      by: 'local',
      code: CLOSE_CODES.EXCESSIVE_LOAD,
      message: `the node buffers more than ${bytesMax} unsent and partially received bytes, most of them for this peer`,
      reason: 'OVERLOADED',
      wasOpen: true,
    });
    this.close();
  }
}

/** Handshakes, and what an idle connection exchanges in its life. */
const HIDDEN_BYTES_MIN = 1024 * 1024;
/** The part of the budget that messages of calls in progress may use. */
const REQUESTS_SHARE = 0.75;
