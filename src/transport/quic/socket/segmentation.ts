import type { SocketOptions } from './socket-options.js';

/**
 * UDP GSO of one socket (UDP_SEGMENT, udp(7)), which Linux has since version 5.0. One `send` leaves as up to 64 datagrams of the same
 * size. With 1,350 bytes, this takes a tenth of the CPU time that single datagrams need.
 *
 * The kernel may reject it for a path: for all sizes with IPsec or without checksum offload, and for sizes above the MTU of the
 * interface. The host at the end of that path then gets single datagrams, and the others are not affected.
 */
export class Segmentation {
  /** The current value of UDP_SEGMENT. Larger messages are cut into datagrams of this size; 0 cuts none. */
  segmentBytes = 0;
  private readonly options: Pick<SocketOptions, 'setSegmentBytes'>;
  private readonly nowMs: () => number;
  /** By host, the smallest size that was rejected. */
  private readonly rejections = new Map<string, { readonly bytes: number; readonly untilMs: number }>();
  private watched: Watch | undefined;

  constructor(options: Segmentation['options'], nowMs = () => performance.now()) {
    this.options = options;
    this.nowMs = nowMs;
  }

  /** Whether the kernel cuts messages to `host` into datagrams of `segmentBytes`. */
  cuts(host: string, segmentBytes: number): boolean {
    const rejection = this.rejections.size === 0 ? undefined : this.rejections.get(host);
    if (rejection === undefined || segmentBytes < rejection.bytes) return true;
    return this.nowMs() >= rejection.untilMs && this.rejections.delete(host);
  }

  /** Whether a message of `bytes` reaches `host` as one datagram. A path that rejects GSO also rejects messages that need no cut. */
  keepsWhole(bytes: number, host: string): boolean {
    return this.segmentBytes === 0 || (bytes <= this.segmentBytes && this.cuts(host, this.segmentBytes));
  }

  /** Cuts messages that are larger than `segmentBytes` from now on; 0 cuts none. Returns false if the kernel rejects the value. */
  cutAt(segmentBytes: number): boolean {
    if (this.segmentBytes === segmentBytes) return true;
    if (!this.options.setSegmentBytes(segmentBytes)) return false;
    this.segmentBytes = segmentBytes;
    return true;
  }

  /** Returns the callback for a message to `host` that leaves now. It notes a rejection; QUIC retransmits what was lost. */
  watch(host: string): Watch['onSent'] {
    const { segmentBytes, watched } = this;
    if (watched?.host === host && watched.segmentBytes === segmentBytes) return watched.onSent;
    const onSent = (error: NodeJS.ErrnoException | null): void => {
      if (error !== null && segmentBytes > 0 && REJECTIONS.has(error.code)) this.reject(host, segmentBytes);
    };
    this.watched = { host, segmentBytes, onSent };
    return onSent;
  }

  private reject(host: string, bytes: number): void {
    if (!this.cuts(host, bytes)) return;
    if (this.rejections.size >= HOSTS_MAX) this.rejections.clear();
    this.rejections.set(host, { bytes, untilMs: this.nowMs() + REJECTION_MS });
  }
}

interface Watch {
  readonly host: string;
  readonly segmentBytes: number;
  readonly onSent: (error: NodeJS.ErrnoException | null) => void;
}

const REJECTIONS: ReadonlySet<string | undefined> = new Set(['EINVAL', 'EIO', 'EMSGSIZE']);
/** Routes change, so GSO is tried again after this time. */
const REJECTION_MS = 600_000;
const HOSTS_MAX = 16_384;
