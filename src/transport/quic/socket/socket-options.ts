import type dgram from 'node:dgram';
import { messageOf } from '../../../base/index.js';

/**
 * Linux socket options that Node.js does not expose, set by calling `setsockopt` through `koffi`.
 * Each method returns false if the kernel rejects the value.
 */
export class SocketOptions {
  private readonly setOption: SetOption;
  private readonly socket: number;

  private constructor(setOption: SetOption, socket: number) {
    this.setOption = setOption;
    this.socket = socket;
  }

  /** The options of a bound socket, or the reason why they cannot be set. */
  static async of(socket: dgram.Socket): Promise<SocketOptions | string> {
    if (process.platform !== 'linux') return `not on ${process.platform}`;
    const { fd } = handleOf(socket);
    if (typeof fd !== 'number' || fd < 0) return `not with Node.js ${process.version}`;
    try {
      loading ??= loadSetOption();
      return new SocketOptions(await loading, fd);
    } catch (error) {
      return `koffi does not load: ${messageOf(error).split('\n')[0]}`;
    }
  }

  /** UDP GSO: larger messages are sent as datagrams of `segmentBytes`; 0 disables it. */
  setSegmentBytes(segmentBytes: number): boolean {
    return this.set(SOL_UDP, UDP_SEGMENT, segmentBytes);
  }

  /** UDP GRO: datagrams of one sender may arrive as one message. */
  enableGro(): boolean {
    return this.set(SOL_UDP, UDP_GRO, 1);
  }

  /**
   * Whether IP may fragment datagrams, which QUIC forbids (RFC 9000, section 14). If not, they carry the DF bit, and
   * the kernel ignores MTUs reported by ICMP, which anyone can spoof.
   */
  allowFragments(isAllowed: boolean, family: 4 | 6): boolean {
    const mode = isAllowed ? PMTUDISC_WANT : PMTUDISC_PROBE;
    // A dual-stack socket has both options.
    return this.set(SOL_IP, IP_MTU_DISCOVER, mode) && (family === 4 || this.set(SOL_IPV6, IPV6_MTU_DISCOVER, mode));
  }

  /** SO_REUSEADDR: whether other sockets with this option may bind the same port. */
  sharePort(isShared: boolean): boolean {
    return this.set(SOL_SOCKET, SO_REUSEADDR, Number(isShared));
  }

  private set(level: number, option: number, value: number): boolean {
    VALUE.writeInt32LE(value);
    return this.setOption(this.socket, level, option, VALUE, VALUE.length) === 0;
  }
}

/** The internal handle of a bound UDP socket. It is not a public Node.js API, so any member may be missing. */
interface UdpHandle {
  /** The file descriptor. */
  readonly fd?: unknown;
  recvStop?(): number;
  recvStart?(): number;
}

/** Returns an empty object for a closed socket. */
export function handleOf(socket: dgram.Socket): UdpHandle {
  const state = Object.getOwnPropertySymbols(socket).find((symbol) => symbol.description === 'state symbol');
  if (state === undefined) return {};
  return (socket as unknown as Record<symbol, { readonly handle?: UdpHandle } | undefined>)[state]?.handle ?? {};
}

type SetOption = (socket: number, level: number, option: number, value: Buffer, length: number) => number;

let loading: Promise<SetOption> | undefined;

async function loadSetOption(): Promise<SetOption> {
  const { default: koffi } = await import('koffi');
  return koffi.load(null).func('int setsockopt(int, int, int, void *, uint32_t)');
}

const SOL_IP = 0;
const SOL_SOCKET = 1;
const SOL_UDP = 17;
const SOL_IPV6 = 41;
const SO_REUSEADDR = 2;
const IP_MTU_DISCOVER = 10;
const IPV6_MTU_DISCOVER = 23;
const PMTUDISC_WANT = 1;
const PMTUDISC_PROBE = 3;
const UDP_SEGMENT = 103;
const UDP_GRO = 104;
const VALUE = Buffer.alloc(4);
