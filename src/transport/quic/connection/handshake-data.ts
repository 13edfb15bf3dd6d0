import { CLOSE_CODES, LIMITS } from '../../../base/index.js';
import type { BufferAccount, BufferBudget } from '../../buffer-budget.js';
import { type CloseReason, closedLocally } from '../../close-reasons.js';
import { isOneZeroRttPacket, LONG_HEADER } from '../socket/long-header.js';

/**
 * Limits what a peer can make quiche store during a handshake. CRYPTO frames have no flow control, and quiche keeps
 * those behind a gap: version 0.18 at any offset (CVE-2024-1765), and 0.30 a whole frame for each new byte of 64 KiB.
 * The driver cannot see frames, so it counts the packets that may carry them.
 *
 * TLS accepts a certificate chain of 100 KiB, but one-byte frames take about 35 times their size in memory. So each
 * handshake has only a small allowance, and takes the rest from a budget that the endpoint's handshakes share.
 *
 * The limit lasts until the handshake is complete, even if 0-RTT data has identified the peer: anyone can replay that.
 */
export class HandshakeData {
  private readonly shared: BufferBudget;
  private readonly close: (reason: CloseReason) => void;
  private account: BufferAccount | undefined;
  private bytes = 0;

  /** @param close is also called when another handshake needs the shared budget */
  constructor(shared: BufferBudget, close: (reason: CloseReason) => void) {
    this.shared = shared;
    this.close = close;
  }

  /** Counts a packet before quiche gets it. May close connections, including this one. */
  count(packet: Buffer): void {
    if (isApplicationData(packet)) return;
    this.bytes += packet.length;
    if (this.bytes > LIMITS.handshakeBytesMax) {
      this.refuse(`the peer has sent more than ${LIMITS.handshakeBytesMax} bytes without completing the handshake`);
    } else if (this.bytes > LIMITS.handshakeAllowanceBytes) {
      this.account ??= this.shared.open({
        peer: undefined,
        refuse: () => this.refuse(`this is the largest of the handshakes that share ${this.shared.bytesMax} bytes`),
      });
      this.account.change(this.bytes - LIMITS.handshakeAllowanceBytes - this.account.bytes);
    }
  }

  /** The handshake is complete, or the connection has ended. */
  release(): void {
    this.account?.close();
  }

  private refuse(message: string): void {
    this.close(closedLocally('local', CLOSE_CODES.EXCESSIVE_LOAD, message, false));
  }
}

/**
 * A legitimate peer may send a congestion window of application data before its handshake completes here. Without the
 * keys, quiche drops it, except for ten 0-RTT packets of any size. So those are exempt only in the size that quiche sends.
 */
function isApplicationData(packet: Buffer): boolean {
  if ((packet[0] as number) < LONG_HEADER) return true;
  return packet.length <= LIMITS.initialDatagramBytesMin && isOneZeroRttPacket(packet);
}
