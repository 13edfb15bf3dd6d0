import { LIMITS, type LimitLog, type NodeRole, RpcError } from '../../../base/index.js';
import type { BufferAccount, Connection } from '../../../transport/index.js';
import { HeapClaim } from '../heap-claim.js';

/**
 * Tells the calls of a connection whether a message fits into the node's buffer memory. They ask first, because the transport
 * closes a connection that exceeds its limits.
 */
export class ConnectionMemory {
  /**
   * Set for a client that uses no credit, as the wire protocol allows. It leaves the bytes of paused streams with their sender, so
   * a wait for room might never end. Only the transport's limits apply to it.
   */
  isPeerUncontrolled = false;
  /** The memory of the messages that were produced without credit. */
  heldBytes = 0;
  private readonly connection: Connection;
  private readonly ownRole: NodeRole;
  private readonly limitLog: LimitLog;
  private knownFingerprint: string | undefined;
  private knownInputUser: string | undefined;

  constructor(connection: Connection, ownRole: NodeRole, limitLog: LimitLog) {
    this.connection = connection;
    this.ownRole = ownRole;
    this.limitLog = limitLog;
  }

  /** The node's buffer memory; `Infinity` if the transport does not limit it. */
  get bytesMax(): number {
    return this.connection.buffers?.budget.bytesMax ?? Number.POSITIVE_INFINITY;
  }

  /** The memory by which receive windows are sized. Unread messages are decoded, so it follows the heap too. */
  get windowedBytesMax(): number {
    return Math.min(this.bytesMax, (this.connection.buffers?.budget.heap.bytesMax ?? Number.POSITIVE_INFINITY) / 4);
  }

  /** The unread messages of all connections that compete with this one. */
  get nodeUnreadBytes(): number {
    return this.account?.budget.unreadBytes ?? 0;
  }

  countUnread(bytes: number): void {
    const budget = this.connection.buffers?.budget;
    if (budget !== undefined) budget.unreadBytes += bytes;
  }

  countQueued(bytes: number): void {
    const budget = this.connection.buffers?.budget;
    if (budget !== undefined) budget.queuedBytes += bytes;
  }

  countHeld(bytes: number): void {
    this.heldBytes += bytes;
    const budget = this.connection.buffers?.budget;
    if (budget === undefined) return;
    budget.heldBytes += bytes;
    budget.heldByPeer.add(this.fingerprint, bytes);
  }

  /** How much more this connection may hold without credit. No certificate gets more than remains for the others. */
  get holdableBytes(): number {
    const ownBytes = LIMITS.connectionBufferBytesMax - this.heldBytes;
    const budget = this.connection.buffers?.budget;
    if (budget === undefined) return ownBytes;
    return Math.min(ownBytes, (budget.bytesMax - budget.heldBytes - budget.heldByPeer.of(this.fingerprint)) / 2);
  }

  /** Whether any messages compete with those that this connection would hold. */
  get hasHeldMessages(): boolean {
    return (this.connection.buffers?.budget.heldBytes ?? this.heldBytes) > 0;
  }

  /** Whether the node can buffer this much more without closing a connection. */
  hasFree(bytes: number): boolean {
    return bytes <= (this.account?.freeBytes ?? bytes);
  }

  /** Whether a message that cannot wait may be written. */
  fits(bytes: number): boolean {
    if (this.isPeerUncontrolled) return true;
    return this.connection.unsentBytes + bytes <= UNSENT_BYTES_MAX && this.hasFree(bytes);
  }

  /** Like {@link fits}, within the share of the peer's certificate. */
  hasRoomToSend(bytes: number): boolean {
    return this.fits(bytes) && this.account?.hasRoomToSend(bytes) !== false;
  }

  /** Whether a wait for room can end. */
  canEverSend(bytes: number): boolean {
    return bytes <= (this.account?.budget.grantedBytesMax ?? bytes);
  }

  hasRoomToReceive(bytes: number): boolean {
    return this.account?.hasRoomToReceive(bytes) !== false;
  }

  /** Whether `memory` is the budget of this connection, and not one that the application has supplied. */
  isBudget(memory: unknown): boolean {
    return memory !== undefined && memory === this.account?.budget;
  }

  /**
   * Reserves memory for the input of a handler, or frees it if `bytes` is negative. Returns false if the certificate has used its
   * share. That is separate from its share for copies, so that paused uploads leave some for replies.
   */
  reserveInput(bytes: number): boolean {
    const quota = this.account?.budget.waiting;
    if (bytes >= 0) return quota?.take(this.inputUser, bytes) !== false;
    quota?.give(this.inputUser, -bytes);
    return true;
  }

  /** What the certificate has reserved with {@link reserveInput}. */
  get inputBytes(): number {
    return this.account?.budget.waiting.of(this.inputUser) ?? 0;
  }

  /** Reserves memory for the copy of a message that waits. Returns the function that frees it, or `undefined` if there is none. */
  reserveCopy(bytes: number): (() => void) | undefined {
    const quota = this.account?.budget.waiting;
    const user = `outgoing ${this.connection.peer?.fingerprint}`;
    return quota?.take(user, bytes) === false ? undefined : () => quota?.give(user, bytes);
  }

  /** Returns the claim for the decoded replies of a stream. */
  claimHeap(): HeapClaim | undefined {
    const budget = this.account?.budget;
    const rejection = () => this.reject('decoded replies', { maybeExecuted: true }, HEAP_SETTING);
    return budget && new HeapClaim(budget.heap, this.fingerprint, rejection);
  }

  warnOfWait(): void {
    this.limitLog.warn('messages wait for buffer memory', this.connection.peer, this.describe('unsent messages'));
  }

  /** Logs that a call fails for lack of memory, and returns its error. @param what a plural, such as `unsent replies` */
  reject(what: string, options: { maybeExecuted?: boolean; retryAfterMs?: number } = {}, setting?: string): RpcError {
    const cause = this.describe(what, setting);
    this.limitLog.warn(MEMORY_WARNING, this.connection.peer, cause);
    return RpcError.of('OVERLOADED', cause, options);
  }

  /** Traffic between directors has separate limits, and the cluster depends on it. */
  private get account(): BufferAccount | undefined {
    const isBetweenDirectors = this.ownRole === 'director' && this.connection.peer?.role === 'director';
    return isBetweenDirectors || this.isPeerUncontrolled ? undefined : this.connection.buffers;
  }

  /** It must not change, although a client may send before it has verified its server. */
  private get fingerprint(): string {
    this.knownFingerprint ??= this.connection.peer?.fingerprint ?? '';
    return this.knownFingerprint;
  }

  /** The certificate's name in the quota for inputs. A new string would be hashed again for each message. */
  private get inputUser(): string {
    this.knownInputUser ??= `incoming ${this.fingerprint}`;
    return this.knownInputUser;
  }

  private describe(what: string, setting = BUFFER_SETTING): string {
    return `the ${this.ownRole} has no memory left for ${what} (see ${setting})`;
  }
}

export const MEMORY_WARNING = 'a call was rejected for lack of buffer memory';
export const BUFFER_SETTING = 'network.bufferMemoryShare';
export const HEAP_SETTING = '--max-old-space-size';

/** Messages up to this size never ask for room, so feeds and small calls continue at the limit. */
export const SMALL_MESSAGE_BYTES = 4 * 1024;
/** The rest of the connection's limit is for them. */
const UNSENT_BYTES_MAX = LIMITS.connectionBufferBytesMax - 4 * LIMITS.streamBufferHighWaterBytes;
