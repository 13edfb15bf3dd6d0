/**
 * Seals datagrams with NaCl's secretbox (XSalsa20-Poly1305) under a {@link Keyring}:
 *
 * ```
 *   | 0x05 | key hint u8 | session 16 bytes | counter u64 | box: tag 16 bytes, | receiver u32 | sent at, s u32 | payload |
 *                         '------- nonce: 24 bytes -------'
 * ```
 *
 * - The first byte distinguishes gossip from QUIC on the same port: the fixed bit of QUIC (0x40) and its long-header
 *   bit (0x80) are clear. RFC 9443 assigns the values 4 to 15 to no protocol.
 * - A nonce is never used twice: the session is random for each start of a node, and the counter grows.
 * - The box contains the time and a hash of the receiver's id. A captured datagram is therefore rejected by other
 *   nodes, and by its receiver when it comes a second time or later than the tolerance.
 */
import nacl from 'tweetnacl';
import { hashId, type NodeId } from '../../../base/index.js';
import type { Keyring } from './keyring.js';
import { ReplayGuard } from './replay-guard.js';

export interface DatagramSealerOptions {
  readonly keyring: Keyring;
  readonly self: NodeId;
  /** 16 random bytes from the operating system, new at each start of the node. Otherwise nonces could be reused. */
  readonly session: Uint8Array;
  /** Maximum clock skew between two nodes, and maximum age of a datagram, in milliseconds. */
  readonly toleranceMs: number;
}

/** Why a datagram was dropped. `DatagramSealer.counters` counts each. */
export type SealFault = 'malformed' | 'unopened' | 'misdirected' | 'stale' | 'replayed';

/** Seals and opens the datagrams of one node. All times are wall-clock times, because two machines compare them. */
export class DatagramSealer {
  readonly counters: Record<'sealed' | 'opened' | SealFault, number> = {
    sealed: 0,
    opened: 0,
    malformed: 0,
    unopened: 0,
    misdirected: 0,
    stale: 0,
    replayed: 0,
  };
  private readonly keyring: Keyring;
  private readonly selfHash: number;
  private readonly toleranceMs: number;
  private readonly guard: ReplayGuard;
  private readonly nonce = new Uint8Array(nacl.secretbox.nonceLength);
  private counter = 0;

  constructor(options: DatagramSealerOptions) {
    this.keyring = options.keyring;
    this.selfHash = hashId(options.self);
    this.toleranceMs = options.toleranceMs;
    this.guard = new ReplayGuard(this.toleranceMs * 2, SESSIONS_MAX);
    this.nonce.set(options.session.subarray(0, SESSION_BYTES));
  }

  /** Encrypts `payload` for `receiver`. The result is `SEAL_OVERHEAD_BYTES` longer. */
  seal(receiver: NodeId, payload: Uint8Array, wallMs: number): Uint8Array {
    this.counter += 1;
    const nonce = Buffer.from(this.nonce);
    nonce.writeUInt32BE(Math.floor(this.counter / 2 ** 32), SESSION_BYTES);
    nonce.writeUInt32BE(this.counter % 2 ** 32, SESSION_BYTES + 4);
    const plain = Buffer.allocUnsafe(INNER_BYTES + payload.length);
    plain.writeUInt32BE(hashId(receiver), 0);
    plain.writeUInt32BE(Math.floor(wallMs / 1_000) % 2 ** 32, 4);
    plain.set(payload, INNER_BYTES);
    const { secret, hint } = this.keyring.primary;
    const box = nacl.secretbox(plain, nonce, secret);
    const sealed = new Uint8Array(OUTER_BYTES + box.length);
    sealed[0] = GOSSIP_FIRST_BYTE;
    sealed[1] = hint;
    sealed.set(nonce, 2);
    sealed.set(box, OUTER_BYTES);
    this.counters.sealed += 1;
    return sealed;
  }

  /** Returns the payload, or the reason to drop the datagram. Never throws, whatever the bytes are. */
  open(sealed: Uint8Array, wallMs: number): Uint8Array | SealFault {
    const opened = this.tryOpen(sealed, wallMs);
    this.counters[typeof opened === 'string' ? opened : 'opened'] += 1;
    return opened;
  }

  private tryOpen(sealed: Uint8Array, wallMs: number): Uint8Array | SealFault {
    if (sealed.length < SEAL_OVERHEAD_BYTES || sealed[0] !== GOSSIP_FIRST_BYTE) return 'malformed';
    const nonce = sealed.subarray(2, OUTER_BYTES);
    const plain = this.keyring.open(sealed.subarray(OUTER_BYTES), nonce, sealed[1] as number);
    if (plain === undefined) return 'unopened';
    const view = new DataView(plain.buffer, plain.byteOffset, plain.byteLength);
    if (view.getUint32(0) !== this.selfHash) return 'misdirected';
    const sentMs = view.getUint32(4) * 1_000;
    const ageMs = wallMs - sentMs;
    // The timestamp is rounded down to whole seconds, so a datagram may seem up to a second too old.
    if (ageMs > this.toleranceMs + 1_000 || ageMs < -this.toleranceMs) return 'stale';
    const numbers = new DataView(nonce.buffer, nonce.byteOffset, nonce.byteLength);
    const counter = numbers.getUint32(SESSION_BYTES) * 2 ** 32 + numbers.getUint32(SESSION_BYTES + 4);
    const session = Buffer.from(nonce.subarray(0, SESSION_BYTES)).toString('latin1');
    return this.guard.accept(session, counter, wallMs, sentMs) ? plain.subarray(INNER_BYTES) : 'replayed';
  }
}

/** First byte of a gossip datagram. QUIC packets never start with it. */
export const GOSSIP_FIRST_BYTE = 0x05;

const SESSION_BYTES = 16;
/** Sessions that are remembered to detect replays, with about 150 bytes each. Each start of a node is a session. */
const SESSIONS_MAX = 65_536;
const OUTER_BYTES = 2 + nacl.secretbox.nonceLength;
const INNER_BYTES = 8;
/** The first byte, the key hint and the session: this prefix is the same in all datagrams of a node. */
export const SEAL_PREFIX_BYTES = 2 + SESSION_BYTES;
/** How much longer a sealed datagram is than its payload. */
export const SEAL_OVERHEAD_BYTES = OUTER_BYTES + nacl.secretbox.overheadLength + INNER_BYTES;
