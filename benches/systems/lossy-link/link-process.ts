/**
 * Entry point of the process that is the lossy link. It runs in a dedicated network namespace. There it routes all packets for
 * 127.0.0.1 to a TUN device, from which it reads them, and to which it writes those that it does not lose after the delay. Unlike
 * `tc netem`, which many kernels of virtual machines lack, this needs no module but `tun`.
 */
import { execFileSync } from 'node:child_process';
import { constants, openSync, readlinkSync, writeFileSync } from 'node:fs';
import { performance } from 'node:perf_hooks';
import { serveRequests } from '../../harness/child.js';

export interface LinkPath {
  /** In each direction, as `lossRate`. */
  readonly delayMs: number;
  readonly lossRate: number;
}

serveRequests({
  start: async ({ path, outerNamespace }: { readonly path: LinkPath; readonly outerNamespace: string }) => {
    if (readlinkSync('/proc/self/ns/net') === outerNamespace)
      throw new Error('expected: a dedicated network namespace');
    const libc = await loadLibc();
    const device = openDevice(libc);
    route();
    forward(libc, device, path);
  },
});

function openDevice(libc: Libc): number {
  const device = openSync('/dev/net/tun', constants.O_RDWR | constants.O_NONBLOCK);
  const request = Buffer.alloc(IFREQ_BYTES);
  request.write(DEVICE);
  request.writeUInt16LE(IFF_TUN | IFF_NO_PI, IFNAMSIZ);
  if (libc.ioctl(device, TUNSETIFF, request) !== 0) throw new Error('cannot create a TUN device');
  return device;
}

function route(): void {
  for (const name of ['route_localnet', 'accept_local'])
    writeFileSync(`/proc/sys/net/ipv4/conf/${DEVICE}/${name}`, '1');
  const commands = [
    'link set lo up',
    `link set ${DEVICE} mtu 1500 txqueuelen 10000 up`,
    // What processes send is looked up in table 100 first. What comes from the device is delivered.
    'rule add pref 10 lookup local',
    'rule del pref 0',
    'rule add pref 5 iif lo lookup 100',
    // TCP gets the congestion control that Flotilla has by default, whatever the default of the machine is.
    `route add 127.0.0.1 dev ${DEVICE} src 127.0.0.1 table 100 congctl cubic`,
  ];
  const env = { ...process.env, PATH: `${process.env.PATH}:/usr/sbin:/sbin` };
  execFileSync('ip', ['-batch', '-'], { input: `${commands.join('\n')}\n`, env, stdio: 'pipe' });
}

/** Waits in `ppoll`, because Node.js cannot watch such a device, and its timers are too coarse. */
function forward(libc: Libc, device: number, { delayMs, lossRate }: LinkPath): void {
  const delayed: { readonly packet: Buffer; readonly dueMs: number }[] = [];
  const buffer = Buffer.alloc(PACKET_BYTES_MAX);
  const watched = Int32Array.of(device, POLLIN);
  const turn = (): void => {
    const waitMs = Math.max(0, (delayed[0]?.dueMs ?? Number.POSITIVE_INFINITY) - performance.now());
    libc.ppoll(watched, 1, BigInt64Array.of(0n, BigInt(Math.round(Math.min(waitMs, WAIT_MS_MAX) * 1e6))), null);
    for (
      let bytes = libc.read(device, buffer, buffer.length);
      bytes > 0;
      bytes = libc.read(device, buffer, buffer.length)
    ) {
      if (Math.random() < lossRate) continue;
      delayed.push({ packet: Buffer.from(buffer.subarray(0, bytes)), dueMs: performance.now() + delayMs });
    }
    for (let [next] = delayed; next !== undefined && next.dueMs <= performance.now(); [next] = delayed) {
      libc.write(device, next.packet, next.packet.length);
      delayed.shift();
    }
    setImmediate(turn);
  };
  setImmediate(turn);
}

interface Libc {
  ioctl(device: number, request: number, argument: Buffer): number;
  ppoll(watched: Int32Array, count: number, timeout: BigInt64Array, signals: null): number;
  read(device: number, bytes: Buffer, length: number): number;
  write(device: number, bytes: Buffer, length: number): number;
}

async function loadLibc(): Promise<Libc> {
  const library = (await import('koffi')).default.load(null);
  return {
    ioctl: library.func('int ioctl(int, unsigned long, void *)'),
    ppoll: library.func('int ppoll(void *, unsigned long, void *, void *)'),
    read: library.func('int read(int, void *, size_t)'),
    write: library.func('int write(int, void *, size_t)'),
  };
}

const DEVICE = 'lossy0';
const PACKET_BYTES_MAX = 2_048;
/** The interval at which the process checks whether the benchmark has ended. */
const WAIT_MS_MAX = 100;
const [IFREQ_BYTES, IFNAMSIZ, IFF_TUN, IFF_NO_PI, TUNSETIFF, POLLIN] = [40, 16, 0x1, 0x1000, 0x4004_54ca, 0x1];
