import { LIMITS, silentLogger } from '../../src/base/index.js';
import { ClassScheduler, createQuicEndpoint } from '../../src/node/index.js';
import { systemClock, systemRandom } from '../../src/system/index.js';
import { UdpProxy } from '../../src/testing/index.js';
import { type Connection, type ConnectionHandler, SILENT_STREAM_HANDLER } from '../../src/transport/index.js';
import type { BenchOptions } from '../harness/arguments.js';
import { BenchCertificates } from '../harness/certificates.js';
import type { Progress } from '../harness/progress.js';
import { median, type Row } from '../harness/row.js';
import { type Suite, selected } from '../harness/suite.js';

/**
 * Measures one transfer over a path with a round-trip time of 50 ms that loses datagrams at random, with each algorithm for
 * congestion control. The cases are named after the percentage that is lost.
 */
export const lossSuite: Suite = {
  cases: ['0', '1', '3'],
  systems: ['cubic', 'reno', 'bbr'],
  goals: [],
  describe: ({ rounds, seconds }) =>
    `${rounds} rounds of ${seconds} s per case and algorithm in turn, median of rounds; round trip ${2 * ONE_WAY_MS} ms, ` +
    'through a UDP proxy in the same process',
  datagrams: (options) => `at most ${datagramBytesOf(options)} bytes`,
  run: runLoss,
};

async function runLoss(options: BenchOptions, progress: Progress): Promise<Row[]> {
  const certificates = new BenchCertificates();
  const systems = selected(lossSuite.systems, options.systems) as Algorithm[];
  const rows: Row[] = [];
  for (const name of selected(lossSuite.cases, options.cases)) {
    const rates = new Map<Algorithm, number[]>(systems.map((system) => [system, []]));
    for (let round = 1; round <= options.rounds; round += 1) {
      for (const system of systems) {
        const rate = await transfer(certificates, system, Number(name) / 100, options, round);
        rates.get(system)?.push(rate);
        progress.show(`${name} % lost, round ${round}/${options.rounds}: ${system} ${rate.toFixed(2)} MB/s`);
      }
    }
    for (const [system, values] of rates) {
      rows.push({ suite: 'loss', case: name, system, metric: 'throughput', value: median(values), unit: 'MB/s' });
    }
  }
  return rows;
}

/** Returns the rate in MB/s at which bytes arrive. */
async function transfer(
  certificates: BenchCertificates,
  congestionControl: Algorithm,
  lossRate: number,
  options: BenchOptions,
  seed: number,
): Promise<number> {
  const { seconds } = options;
  const open = async (role: 'worker' | 'client') =>
    await createQuicEndpoint({
      listen: { host: '127.0.0.1', port: 0 },
      tls: await certificates.issue(role, role),
      transport: { congestionControl, datagramBytesMax: datagramBytesOf(options), handshakeTimeoutMs: 30_000 },
      scheduler: () => new ClassScheduler(),
      clock: systemClock,
      random: systemRandom,
      logger: silentLogger,
    });
  const [server, client] = await Promise.all([open('worker'), open('client')]);
  const path = { delayMs: ONE_WAY_MS, lossRate };
  const proxy = await UdpProxy.start({ target: server.address, path, hasExactDelays: false, seed });
  let receivedBytes = 0;
  const onData = (data: Buffer): void => {
    receivedBytes += data.length;
  };
  server.listen(() => ({ ...SILENT, onStream: () => ({ ...SILENT_STREAM_HANDLER, onData }) }));
  try {
    const connection = await new Promise<Connection>((resolve, reject) => {
      const onClosed = (_: Connection, { message }: { readonly message: string }) => reject(new Error(message));
      client.connect({ address: proxy.address, role: 'worker' }, { ...SILENT, onOpen: resolve, onClosed });
    });
    const stream = connection.openStream('data', SILENT_STREAM_HANDLER);
    stream?.out.append(Buffer.alloc(BYTES_PER_SECOND * seconds));
    stream?.flush();
    await new Promise((resolve) => setTimeout(resolve, seconds * 1_000));
    return receivedBytes / 1e6 / seconds;
  } finally {
    await Promise.all([client.close(), server.close(), proxy.close()]);
  }
}

/** No such path has the datagrams of loopback, so they are not the default here. */
function datagramBytesOf({ datagramBytes }: BenchOptions): number {
  return datagramBytes ?? LIMITS.datagramBytesWan;
}

type Algorithm = 'cubic' | 'reno' | 'bbr';

const SILENT: ConnectionHandler = {
  onOpen: () => undefined,
  onStream: () => SILENT_STREAM_HANDLER,
  onClosed: () => undefined,
};
const ONE_WAY_MS = 25;
/** More than such a path carries, so that there is always something to send. */
const BYTES_PER_SECOND = 40_000_000;
