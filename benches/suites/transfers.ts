import { LIMITS } from '../../src/base/index.js';
import type { BenchOptions } from '../harness/arguments.js';
import { BenchCertificates } from '../harness/certificates.js';
import { Child } from '../harness/child.js';
import type { Progress } from '../harness/progress.js';
import { type Figure, medianRows, type Row } from '../harness/row.js';
import { type Suite, selected } from '../harness/suite.js';
import { runnableSystems } from '../systems/flotilla/engines.js';
import { HOSTS, Link, type LinkPath } from '../systems/snapshot/link.js';
import type { NodeJob } from '../systems/transfers/node-process.js';

interface Case {
  readonly direction: NodeJob['direction'];
  readonly path: LinkPath;
  /** The addresses of the server and the client. */
  readonly hosts: readonly [string, string, ...string[]];
}

const LOSSY: LinkPath = { bitsPerSecond: 20e6, queueMs: 100, delayMs: 25, lossRate: 0.01 };
const DEEP_QUEUE: LinkPath = { ...LOSSY, queueMs: 1_000, lossRate: 0 };
/** Documentation addresses (RFC 5737). They are not private, so they get no long packets. */
const PUBLIC_HOSTS = ['198.51.100.1', '198.51.100.2'] as const;
const CASES: Readonly<Record<string, Case>> = {
  download: { direction: 'download', path: LOSSY, hosts: HOSTS },
  upload: { direction: 'upload', path: LOSSY, hosts: HOSTS },
  'download-public': { direction: 'download', path: LOSSY, hosts: PUBLIC_HOSTS },
  'download-clean': { direction: 'download', path: DEEP_QUEUE, hosts: HOSTS },
};

/**
 * Measures a client's first stream to a worker behind a long path, and the small calls that it makes meanwhile.
 *
 * Every round starts new processes with default options, so the throughput includes the start of the stream. The small
 * calls are sequential. `https` is `node:https` with a second connection for them. TCP uses BBR, except in the `-cubic`
 * systems. {@link Link} lists what the emulated link needs. Run the suite on an idle machine, because a transfer slows
 * down when its nodes wait for the CPU.
 */
export const transfersSuite: Suite = {
  cases: Object.keys(CASES),
  systems: ['addon', 'matrixai', 'tcp', 'https'],
  onRequest: ['flotilla', 'tcp-cubic', 'https-cubic'],
  defaults: { seconds: 20, warmupSeconds: 0, rounds: 3 },
  goals: ['addon', 'matrixai'].flatMap((system) =>
    Object.keys(CASES).map((name) => ({ case: name, metric: 'throughput', system, atLeast: 15 })),
  ),
  describe: ({ rounds, seconds }) =>
    `${rounds} rounds of ${seconds} s with new processes, systems interleaved, median of rounds; 20 Mbit/s; 50 ms round ` +
    'trip; 1 % loss in each direction and a queue of 100 ms, or clean with a queue of 1 s; TCP with BBR',
  datagrams: ({ datagramBytes }) => `at most ${datagramBytes ?? LIMITS.datagramBytesWan} bytes; MTU 1500`,
  run: runTransfers,
};

async function runTransfers(options: BenchOptions, progress: Progress): Promise<Row[]> {
  const router = await Link.build();
  const systems = await runnableSystems(transfersSuite, options);
  const rows: Row[] = [];
  for (const name of selected(transfersSuite.cases, options.cases)) {
    const results = systems.map((system) => ({ system, rounds: [] as Figure[][] }));
    for (let round = 1; round <= options.rounds; round += 1) {
      for (const { system, rounds } of results) {
        progress.show(`${name} ${system} round ${round}/${options.rounds}`);
        rounds.push(await measure(router, system, CASES[name] as Case, options.seconds));
      }
    }
    for (const { system, rounds } of results)
      rows.push(...medianRows({ suite: 'transfers', case: name, system }, rounds));
  }
  return rows;
}

async function measure(router: string, system: string, each: Case, seconds: number): Promise<Figure[]> {
  const { direction, path, hosts } = each;
  const issuer = new BenchCertificates();
  const issue = (role: keyof NodeJob['tls']) => issuer.issue(role, role, hosts);
  const tls = { director: await issue('director'), worker: await issue('worker'), client: await issue('client') };
  const job: NodeJob = { host: hosts[0], tls, direction, seconds };
  const [name = '', tcpAlgorithm] = system.split('-');
  const link = await Link.start(router, path, tcpAlgorithm ?? (name === 'tcp' || name === 'https' ? 'bbr' : undefined));
  const start = (side: 0 | 1): Child => {
    link.addHost(side, hosts[side]);
    return new Child(name, '../systems/transfers/node-process.js', import.meta.url, [name], link.launcher(side));
  };
  const [server, client] = [start(0), start(1)];
  try {
    await server.request('serve', job);
    const latenciesMs = (await client.request<number[]>('transfer', job)).sort((a, b) => a - b);
    const bytes = await (direction === 'download' ? client : server).request<number>('receivedBytes');
    const latencies = [50, 99].map((percent) => ({
      metric: `callP${percent}Ms`,
      value: latenciesMs[Math.ceil((percent / 100) * latenciesMs.length) - 1] as number,
      unit: 'ms',
    }));
    return [{ metric: 'throughput', value: (8 * bytes) / 1e6 / seconds, unit: 'Mbit/s' }, ...latencies];
  } finally {
    await Promise.all([client.stop(), server.stop()]);
    await link.stop();
  }
}
