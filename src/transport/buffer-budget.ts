import { LIMITS, Quota } from '../base/index.js';
import { overloaded } from './close-reasons.js';
import type { CloseReason } from './connection.js';

/**
 * Limits a node's memory for data that its peers have not read yet, partially received messages, peer-initiated
 * streams, and quiche's buffers. All connections on all of the node's sockets share it. When it is full, the largest
 * connection of the peer that uses the most is closed. Usage is summed by certificate, because a peer can have many
 * connections.
 *
 * The messages of in-flight calls count too ({@link take}). No peer gets more memory for them than remains for the
 * others, and at least 25 % of the budget is always left for connections.
 */
export class BufferBudget {
  readonly bytesMax: number;
  usedBytes = 0;
  /** Connections that were closed to free memory. */
  evictions = 0;
  private readonly accounts = new Set<BufferAccount>();
  private readonly requests: Quota;

  constructor(bytesMax: number) {
    this.bytesMax = bytesMax;
    this.requests = new Quota(bytesMax * REQUESTS_SHARE);
  }

  /** Reserves memory for the message of a new call. Returns false if this peer's quota is exhausted. */
  take(fingerprint: string, bytes: number): boolean {
    if (!this.requests.take(fingerprint, bytes)) return false;
    this.makeRoom();
    return true;
  }

  /** Releases that memory when the call has ended. */
  give(fingerprint: string, bytes: number): void {
    this.requests.give(fingerprint, bytes);
  }

  open(owner: BufferOwner): BufferAccount {
    const account = new BufferAccount(this, owner, () => this.accounts.delete(account));
    this.accounts.add(account);
    return account;
  }

  /** Closes connections until usage is within the budget. O(connections), but only when the budget is full. */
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

/** What the budget needs from a connection. */
export interface BufferOwner {
  readonly peer: { readonly fingerprint: string } | undefined;
  refuse(reason: CloseReason): void;
}

/** The memory that one connection uses. */
export class BufferAccount {
  bytes = 0;
  /** The part of `bytes` used by partially received messages. */
  keptBytes = 0;
  private nativeBytes = 0;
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

  /** Records allocated (positive) or freed (negative) bytes. May close connections, including this one. */
  change(bytes: number): void {
    if (!this.isOpen) return;
    const { budget } = this;
    this.bytes += bytes;
    budget.usedBytes += bytes;
    if (bytes > 0 && budget.isFull) budget.makeRoom();
  }

  /** Like `change`, for partially received messages. Returns false, and records nothing, if over their limit. */
  keep(bytes: number): boolean {
    if (bytes > 0 && this.keptBytes + bytes > LIMITS.reassemblyBytesMax) return false;
    this.keptBytes += bytes;
    this.change(bytes);
    return this.isOpen;
  }

  /**
   * Estimates what quiche buffers for the peer: bytes that were received but not read. They belong to streams that are
   * paused or have gaps, or to frames that quiche queues without limit (CVE-2024-1765). 25 % of the traffic is assumed
   * to be headers, acknowledgements and retransmissions. Called about once a second.
   */
  countHidden(receivedBytes: number, readBytes: number, sentBytes: number): void {
    const nativeBytes = Math.max(0, receivedBytes - readBytes - (readBytes + sentBytes) / 4 - NATIVE_BYTES_MIN);
    const change = nativeBytes - this.nativeBytes;
    this.nativeBytes = nativeBytes;
    if (change !== 0) this.change(change);
  }

  /** Releases everything when the connection has ended. */
  close(): void {
    if (!this.isOpen) return;
    this.isOpen = false;
    this.budget.usedBytes -= this.bytes;
    this.bytes = 0;
    this.onClose();
  }

  evict(bytesMax: number): void {
    const message = `the node buffers more than ${bytesMax} unsent and partially received bytes, most of them for this peer (see network.bufferMemoryShare)`;
    this.owner.refuse(overloaded(message));
    this.close();
  }
}

/** An allowance for the handshake and the lifetime traffic of an idle connection. */
const NATIVE_BYTES_MIN = 1024 * 1024;
/** The fraction of the budget that the messages of in-flight calls may use. */
const REQUESTS_SHARE = 0.75;
