import { LIMITS } from '../../src/base/index.js';
import type { BenchOptions } from '../harness/arguments.js';
import { BenchCertificates } from '../harness/certificates.js';
import { Child } from '../harness/child.js';
import type { Progress } from '../harness/progress.js';
import { type Figure, medianRows, type Row } from '../harness/row.js';
import { type Suite, selected } from '../harness/suite.js';
import type { Isolation } from '../systems/flotilla/endpoint.js';
import { useTransport } from '../systems/flotilla/transport.js';
import type { IsolationJob } from '../systems/isolation/client-process.js';
import { type DirectorJob, measureDirectors } from '../systems/isolation/mixed-directors.js';
import { ISOLATION_SYSTEMS } from '../systems/isolation/registry.js';
import type { BenchServer } from '../systems/types.js';

const CASES: Readonly<Record<string, IsolationJob['transfer']>> = {
  alone: 'none',
  upload: 'upload',
  download: 'download',
  'calls-3MiB': 'longCalls',
  'upload-alone': 'upload',
  'download-alone': 'download',
};

/** The same over {@link LOSSY_PATH}. Only systems with QUIC take part, because a proxy cannot lose segments of TCP. */
const LOSSY_CASES: typeof CASES = { 'lossy-alone': 'none', 'lossy-upload': 'upload' };
const LOSSY_PATH = { delayMs: 10, lossRate: 0.01, hasExactDelays: false };

const DIRECTOR_CASES: Readonly<Record<string, Pick<DirectorJob, 'transfer' | 'snapshotBytes'>>> = {
  directors: { transfer: 'none', snapshotBytes: 0 },
  'directors-entries-1MB': { transfer: 'entries', snapshotBytes: 0 },
  'directors-snapshot-100MB': { transfer: 'snapshot', snapshotBytes: 100_000_000 },
  'directors-snapshot-1GB': { transfer: 'snapshot', snapshotBytes: 1_000_000_000 },
};
/** The systems that have directors, by their `network.isolation`. */
const DIRECTOR_SYSTEMS: Readonly<Record<string, Isolation>> = {
  flotilla: 'sockets',
  streams: 'streams',
  threads: 'threads',
};

/** Measures how small calls fare beside a transfer between the same two processes, and how fast the transfer is. */
export const isolationSuite: Suite = {
  cases: [CASES, LOSSY_CASES, DIRECTOR_CASES].flatMap(Object.keys),
  systems: Object.keys(ISOLATION_SYSTEMS),
  plotted: ['dataP99Ms', 'controlP99Ms', 'bulkMBs'],
  goals: [
    ...['upload', 'download'].flatMap((name) => [
      { case: name, metric: 'dataP99Ms', system: 'flotilla', atMost: 3 },
      { case: name, metric: 'dataP99Ms', system: 'flotilla', against: { case: 'alone' }, atMost: 3 },
      { case: name, metric: 'controlP99Ms', system: 'flotilla', atMost: 2 },
      { case: name, metric: 'dataP99Ms', system: 'flotilla', against: { system: 'http2' }, atMost: 0.2 },
      { case: name, metric: 'bulkMBs', system: 'flotilla', atLeast: 250 },
      { case: `${name}-alone`, metric: 'bulkMBs', system: 'flotilla', against: { system: 'http2' }, atLeast: 1 },
    ]),
    { case: 'directors-snapshot-1GB', metric: 'snapshotSeconds', system: 'flotilla', atMost: 8 },
    ...Object.keys(DIRECTOR_CASES).flatMap((name) => [
      { case: name, metric: 'controlP99Ms', system: 'flotilla', atMost: 2 },
      { case: name, metric: 'leaderChanges', system: 'flotilla', atMost: 0 },
    ]),
  ],
  describe: ({ rounds, seconds, warmupSeconds }) =>
    `${rounds} rounds of ${seconds} s after ${warmupSeconds} s of warm-up, systems in turn, median of rounds; small calls of ` +
    '64 bytes one after the other, beside a transfer in messages of 256 KiB (upload-alone and download-alone: no calls) or beside echoes of 3 MiB; mutual TLS 1.3. directors: heartbeats (control) and small ' +
    'writes (data) of a director, beside log entries of 1 MB of another group, or while a new director gets a snapshot. ' +
    'lossy: 20 ms round trip, 1 % loss in each direction, datagrams of 1350 bytes unless --datagram is given',
  run: runIsolation,
};

async function runIsolation(options: BenchOptions, progress: Progress): Promise<Row[]> {
  const names = selected(isolationSuite.cases, options.cases);
  const among = (cases: object): string[] => names.filter((name) => Object.hasOwn(cases, name));
  return [
    ...(await runClients(among(CASES), false, options, progress)),
    ...(await runClients(among(LOSSY_CASES), true, options, progress)),
    ...(await runDirectors(among(DIRECTOR_CASES), options, progress)),
  ];
}

async function runDirectors(names: readonly string[], options: BenchOptions, progress: Progress): Promise<Row[]> {
  const systems = selected(Object.keys(DIRECTOR_SYSTEMS), options.systems);
  const rows: Row[] = [];
  for (const name of names) {
    const { transfer = 'none', snapshotBytes = 0 } = DIRECTOR_CASES[name] ?? {};
    const rounds = new Map<string, Figure[][]>(systems.map((system) => [system, []]));
    for (let round = 1; round <= options.rounds; round += 1) {
      for (const system of systems) {
        progress.show(`${name} ${system} round ${round}/${options.rounds}`);
        const figures = await measureDirectors({
          transfer,
          isolation: DIRECTOR_SYSTEMS[system] ?? 'sockets',
          snapshotBytes: options.smoke ? Math.min(snapshotBytes, 4_000_000) : snapshotBytes,
          warmupMs: options.warmupSeconds * 1_000,
          measureMs: options.seconds * 1_000,
        });
        rounds.get(system)?.push(figures);
      }
    }
    for (const [system, figures] of rounds)
      rows.push(...medianRows({ suite: 'isolation', case: name, system }, figures));
  }
  return rows;
}

async function runClients(
  names: readonly string[],
  isLossy: boolean,
  options: BenchOptions,
  progress: Progress,
): Promise<Row[]> {
  if (names.length === 0) return [];
  const certificates = new BenchCertificates();
  const serverTls = await certificates.issue('worker', 'bench-server');
  const clientTls = await certificates.issue('client', 'bench-client');
  const pairs: { readonly system: string; readonly server: Child; readonly client: Child }[] = [];
  const rows: Row[] = [];
  const proxy = isLossy ? new Child('UDP proxy', '../systems/proxy-process.js', import.meta.url) : undefined;
  try {
    if (isLossy) useTransport({ datagramBytesMax: options.datagramBytes ?? LIMITS.datagramBytesWan });
    for (const system of selected(isolationSuite.systems, options.systems)) {
      const { server: serverName = '', isolation = 'sockets' } = ISOLATION_SYSTEMS[system] ?? {};
      if (isLossy && serverName !== 'flotilla') continue;
      const serverArguments = [serverName, isolation];
      const server = new Child(`${system} server`, '../systems/server-process.js', import.meta.url, serverArguments);
      const client = new Child(`${system} client`, '../systems/isolation/client-process.js', import.meta.url, [system]);
      pairs.push({ system, server, client });
      const ports = await server.request<BenchServer>('start', serverTls);
      const port = proxy === undefined ? ports.port : await putBehind(proxy, server, ports);
      await client.request('connect', { port, tls: clientTls });
    }
    for (const name of names) {
      const rounds = new Map<string, Figure[][]>(pairs.map(({ system }) => [system, []]));
      const job: IsolationJob = {
        transfer: CASES[name] ?? LOSSY_CASES[name] ?? 'none',
        hasCalls: !/load-alone$/.test(name),
        warmupMs: options.warmupSeconds * 1_000,
        measureMs: options.seconds * 1_000,
      };
      for (let round = 1; round <= options.rounds; round += 1) {
        for (const { system, client } of pairs) {
          progress.show(`${name} ${system} round ${round}/${options.rounds}`);
          rounds.get(system)?.push(await client.request<Figure[]>('measure', job));
        }
      }
      for (const [system, figures] of rounds)
        rows.push(...medianRows({ suite: 'isolation', case: name, system }, figures));
    }
  } finally {
    await Promise.all(pairs.flatMap(({ server, client }) => [server.stop(), client.stop()]));
    await proxy?.stop();
    useTransport({ datagramBytesMax: options.datagramBytes ?? 'auto' });
  }
  return rows;
}

/** Leads both ports of a server through the proxy. Returns the port for clients. */
async function putBehind(proxy: Child, server: Child, { port, bulkPort }: BenchServer): Promise<number> {
  const through = (target: number) => proxy.request<number>('start', { ...LOSSY_PATH, port: target });
  if (bulkPort !== undefined) await server.request('nameBulkPort', await through(bulkPort));
  return await through(port);
}
