import { LIMITS, type Random, type SocketAddress } from '../../../base/index.js';
import type { NativeConnection } from '../native.js';
import { NOTICE, Notices } from '../streams/notices.js';

/**
 * A new address from which an authenticated packet of the client has arrived. An attacker may have copied that packet
 * or spoofed its source, so the address must echo a random challenge before the connection migrates to it (RFC 9000,
 * sections 8.2 and 9.3). Until then it is sent at most 3 times the bytes received from it.
 *
 * The challenge is a notice, because quiche sends PATH_CHALLENGE frames only with multiple paths. With those, a peer
 * can make quiche 0.18 loop forever (CVE-2025-7054). quiche 0.30 migrates before the response, and never releases a
 * path whose connection id a NAT has reused.
 */
export class PathValidation {
  readonly address: SocketAddress;
  readonly expiresMs: number;
  private readonly challenge: readonly [number, number];
  private unvalidatedBytesLeft = 0;
  private dueMs = 0;
  private pauseMs = PAUSE_MS_MIN;

  constructor(address: SocketAddress, random: Random, nowMs: number) {
    this.address = address;
    this.expiresMs = nowMs + VALIDATION_TIMEOUT_MS;
    const bytes = Buffer.from(random.bytes(12));
    this.challenge = [bytes.readUIntBE(0, 6), bytes.readUIntBE(6, 6)];
  }

  onReceived(bytes: number): void {
    this.unvalidatedBytesLeft += LIMITS.amplificationFactor * bytes;
  }

  isAnswer(first: number, second: number): boolean {
    return first === this.challenge[0] && second === this.challenge[1];
  }

  /**
   * Sends the challenge if it is due.
   *
   * @param write makes quiche write a packet, and returns its size
   * @param send sends a packet: to this address if it carries the challenge, otherwise to the current address
   */
  sendChallenge(
    native: NativeConnection,
    nowMs: number,
    write: (buffer: Buffer) => number,
    send: (packet: Buffer, hasChallenge: boolean) => void,
  ): void {
    if (nowMs < this.dueMs || this.unvalidatedBytesLeft < PACKET_BYTES_MIN) return;
    // With nothing else queued, the queue length shows which packet carries the challenge. Purged notices are
    // retransmitted by their senders.
    native.dgramPurgeOutgoing();
    const notices = new Notices();
    notices.add(NOTICE.PATH_CHALLENGE, ...this.challenge);
    notices.flush(native);
    // quiche alternates between packets with stream data and packets with DATAGRAM frames.
    for (let attempt = 0; attempt < 2; attempt += 1) {
      const buffer = Buffer.allocUnsafe(Math.min(this.unvalidatedBytesLeft, LIMITS.initialDatagramBytesMin));
      const size = write(buffer);
      if (size === 0) break;
      const hasChallenge = native.dgramSendQueueLen() === 0;
      send(buffer.subarray(0, size), hasChallenge);
      if (!hasChallenge) continue;
      this.unvalidatedBytesLeft -= size;
      this.dueMs = nowMs + this.pauseMs;
      this.pauseMs *= 2;
      return;
    }
    // The congestion window is full. The challenge must not be sent later, to the current address.
    native.dgramPurgeOutgoing();
  }
}

/** A packet with an acknowledgement and one notice. */
const PACKET_BYTES_MIN = 80;
const PAUSE_MS_MIN = 20;
const VALIDATION_TIMEOUT_MS = 5_000;
