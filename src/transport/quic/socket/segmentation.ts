import { performance } from '../../../system/index.js';
import type { SocketOptions } from './socket-options.js';

/**
 * UDP GSO for one socket (UDP_SEGMENT, udp(7)), on Linux 5.0 and later. One `send` produces up to 64 datagrams of equal
 * size. At 1,350 bytes, this takes 10 % of the CPU time of sending them individually.
 *
 * The kernel may reject GSO for a path: for all sizes with IPsec or without checksum offload, and for sizes above the
 * interface MTU. That host is then sent individual datagrams; other hosts are not affected.
 */
export class Segmentation {
  /** The current value of UDP_SEGMENT. Larger messages are split into datagrams of this size; 0 disables GSO. */
  segmentBytes = 0;
  private readonly options: Pick<SocketOptions, 'setSegmentBytes'>;
  private readonly nowMs: () => number;
  /** The smallest rejected size, by host. */
  private readonly rejections = new Map<string, { readonly bytes: number; readonly untilMs: number }>();
  private watched: WatchedSend | undefined;

  constructor(options: Segmentation['options'], nowMs = () => performance.now()) {
    this.options = options;
    this.nowMs = nowMs;
  }

  /** Whether GSO with `segmentBytes` can be used for `host`. */
  cuts(host: string, segmentBytes: number): boolean {
    const rejection = this.rejections.size === 0 ? undefined : this.rejections.get(host);
    if (rejection === undefined || segmentBytes < rejection.bytes) return true;
    return this.nowMs() >= rejection.untilMs && this.rejections.delete(host);
  }

  /**
   * Whether a message of `bytes` reaches `host` as one datagram. A path that rejects GSO also rejects messages that
   * need no splitting.
   */
  fitsOneDatagram(bytes: number, host: string): boolean {
    return this.segmentBytes === 0 || (bytes <= this.segmentBytes && this.cuts(host, this.segmentBytes));
  }

  /** Sets the GSO segment size; 0 disables GSO. Returns false if the kernel rejects the value. */
  setSegmentSize(segmentBytes: number): boolean {
    if (this.segmentBytes === segmentBytes) return true;
    if (!this.options.setSegmentBytes(segmentBytes)) return false;
    this.segmentBytes = segmentBytes;
    return true;
  }

  /** Returns the send callback for a message to `host`. It records a rejection; QUIC retransmits what was lost. */
  watch(host: string): WatchedSend['onSent'] {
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

interface WatchedSend {
  readonly host: string;
  readonly segmentBytes: number;
  readonly onSent: (error: NodeJS.ErrnoException | null) => void;
}

const REJECTIONS: ReadonlySet<string | undefined> = new Set(['EINVAL', 'EIO', 'EMSGSIZE']);
/** Routes change, so GSO is tried again after this time. */
const REJECTION_MS = 600_000;
const HOSTS_MAX = 16_384;
