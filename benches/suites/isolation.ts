import { LIMITS } from '../../src/base/index.js';
import type { BenchOptions } from '../harness/arguments.js';
import { BenchCertificates } from '../harness/certificates.js';
import { Child, type Launcher } from '../harness/child.js';
import type { Progress } from '../harness/progress.js';
import { type Figure, medianRows, type Row } from '../harness/row.js';
import { needsRound } from '../harness/spread.js';
import { type Suite, selected } from '../harness/suite.js';
import { runnableSystems } from '../systems/flotilla/engines.js';
import { useTransport } from '../systems/flotilla/transport.js';
import type { IsolationJob } from '../systems/isolation/client-process.js';
import { type DirectorJob, measureDirectors } from '../systems/isolation/mixed-directors.js';
import { ISOLATION_SYSTEMS } from '../systems/isolation/registry.js';
import { WIRINGS } from '../systems/isolation/wiring.js';
import { startLossyLink } from '../systems/lossy-link/lossy-link.js';
import type { BenchServer } from '../systems/types.js';

const CASES: Readonly<Record<string, IsolationJob['transfer']>> = {
  alone: 'none',
  upload: 'upload',
  download: 'download',
  'calls-3MiB': 'longCalls',
  'upload-alone': 'upload',
  'download-alone': 'download',
};

/** The same over {@link LOSSY_PATH}. */
const LOSSY_CASES: typeof CASES = { 'lossy-alone': 'none', 'lossy-upload': 'upload' };
const LOSSY_PATH = { delayMs: 10, lossRate: 0.01 };

const DIRECTOR_CASES: Readonly<Record<string, DirectorJob>> = {
  directors: { transfer: 'none' },
  'directors-upload': { transfer: 'upload' },
  'directors-download': { transfer: 'download' },
  'directors-entries-1MB': { transfer: 'entries' },
  'directors-snapshot-100MB': { transfer: 'snapshot', snapshotBytes: 100_000_000 },
  'directors-snapshot-1GB': { transfer: 'snapshot', snapshotBytes: 1_000_000_000 },
};
const LOSSY_DIRECTOR_CASES: typeof DIRECTOR_CASES = { 'directors-lossy-upload': { transfer: 'upload' } };

/** Where the processes of a case run. */
interface Network {
  readonly launcher: Launcher;
  /** A process through which clients reach servers. It carries UDP only. */
  readonly proxy?: Child;
}
const LOOPBACK: Network = { launcher: [] };

/**
 * Measures the latency of small calls during a transfer between the same two processes, and the transfer's throughput.
 *
 * This shows what traffic classes achieve. `systems/isolation/registry.ts` describes how each system separates the two.
 * On loopback, TCP segments are far larger than QUIC packets, which favours TCP's throughput. Head-of-line blocking on
 * a single stream shows in the `lossy` cases; `startLossyLink` lists what they need.
 */
export const isolationSuite: Suite = {
  cases: [CASES, LOSSY_CASES, DIRECTOR_CASES, LOSSY_DIRECTOR_CASES].flatMap(Object.keys),
  systems: Object.keys(ISOLATION_SYSTEMS).filter((name) => name !== 'flotilla'),
  onRequest: ['flotilla'],
  aliases: { sockets: 'flotilla' },
  plotted: ['dataP99Ms', 'controlP99Ms', 'callP99Ms', 'bulkMBs'],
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
    `${rounds} rounds of ${seconds} s after ${warmupSeconds} s of warm-up, systems interleaved, median of rounds; small calls of ` +
    '64 bytes, sequential, during a transfer in messages of 256 KiB (upload-alone and download-alone: no calls) or during echoes of 3 MiB; mutual TLS 1.3. directors: heartbeats (control) and small ' +
    'writes (data) of the leader and small calls (call) of a client to it, during a transfer of that client, alongside log entries of 1 MB of another group, or while a new ' +
    "director gets a snapshot; every system but http2 carries Flotilla's Raft and calls there. lossy: 20 ms round trip, 1 % loss in each direction",
  datagrams: ({ datagramBytes }) =>
    datagramBytes === undefined
      ? `loopback size; ${LIMITS.datagramBytesWan} bytes in the lossy cases`
      : `at most ${datagramBytes} bytes; TCP keeps the segments of loopback, except in the lossy cases`,
  run: runIsolation,
};

async function runIsolation(given: BenchOptions, progress: Progress): Promise<Row[]> {
  const options = { ...given, systems: await runnableSystems(isolationSuite, given) };
  const names = selected(isolationSuite.cases, options.cases);
  const among = (cases: object): string[] => names.filter((name) => Object.hasOwn(cases, name));
  return [
    ...(await runClients(among(CASES), LOOPBACK, options, progress)),
    ...(await runDirectors(among(DIRECTOR_CASES), LOOPBACK, options, progress)),
    ...(await runLossy(among(LOSSY_CASES), among(LOSSY_DIRECTOR_CASES), options, progress)),
  ];
}

/** Runs all systems over a link that drops IP packets. If it is unavailable, a proxy drops the datagrams of the QUIC systems. */
async function runLossy(
  clientCases: readonly string[],
  directorCases: readonly string[],
  options: BenchOptions,
  progress: Progress,
): Promise<Row[]> {
  if (clientCases.length + directorCases.length === 0) return [];
  useTransport({ datagramBytesMax: options.datagramBytes ?? LIMITS.datagramBytesWan });
  const link = await startLossyLink(LOSSY_PATH);
  if (typeof link === 'string') {
    progress.clear();
    process.stdout.write(
      `skipped: TCP and directors in the lossy cases, because there is no network namespace (${link}); QUIC goes through a UDP proxy\n\n`,
    );
    const proxy = new Child('UDP proxy', '../systems/proxy-process.js', import.meta.url);
    return await runClients(clientCases, { ...LOOPBACK, proxy }, options, progress).finally(() => proxy.stop());
  }
  try {
    return [
      ...(await runClients(clientCases, link, options, progress)),
      ...(await runDirectors(directorCases, link, options, progress)),
    ];
  } finally {
    await link.stop();
  }
}

async function runDirectors(
  names: readonly string[],
  { launcher }: Network,
  options: BenchOptions,
  progress: Progress,
): Promise<Row[]> {
  const jobOf = (name: string): DirectorJob => {
    const { transfer = 'none', snapshotBytes = 0 } = DIRECTOR_CASES[name] ?? LOSSY_DIRECTOR_CASES[name] ?? {};
    return { transfer, snapshotBytes: options.smoke ? Math.min(snapshotBytes, 4_000_000) : snapshotBytes };
  };
  // A snapshot needs a dedicated cluster. The other cases share one.
  const snapshots = names.filter((name) => jobOf(name).transfer === 'snapshot');
  const clusters = [names.filter((name) => !snapshots.includes(name)), ...snapshots.map((name) => [name])];
  const times = { warmupMs: options.warmupSeconds * 1_000, measureMs: options.seconds * 1_000 };
  const rows: Row[] = [];
  for (const cases of clusters.filter(({ length }) => length > 0)) {
    const rounds = new Map(options.systems.filter((name) => name in WIRINGS).map((name) => [name, [] as Figure[][][]]));
    for (let round = 1; round <= options.rounds; round += 1) {
      for (const [system, figures] of rounds) {
        progress.show(`${system} round ${round}/${options.rounds}: ${cases.join(', ')}`);
        figures.push(await measureDirectors({ system, launcher, ...times }, cases.map(jobOf)));
      }
    }
    for (const [at, name] of cases.entries()) {
      for (const [system, figures] of rounds) {
        const ofCase = figures.map((round) => round[at] ?? []);
        rows.push(...medianRows({ suite: 'isolation', case: name, system }, ofCase));
      }
    }
  }
  return rows;
}

async function runClients(
  names: readonly string[],
  { launcher, proxy }: Network,
  options: BenchOptions,
  progress: Progress,
): Promise<Row[]> {
  if (names.length === 0) return [];
  const certificates = new BenchCertificates();
  const serverTls = await certificates.issue('worker', 'bench-server');
  const clientTls = await certificates.issue('client', 'bench-client');
  const pairs: { readonly system: string; readonly server: Child; readonly client: Child }[] = [];
  const rows: Row[] = [];
  try {
    for (const system of options.systems) {
      const serverName = ISOLATION_SYSTEMS[system]?.server ?? '';
      if (proxy !== undefined && !['flotilla', 'addon', 'matrixai'].includes(serverName)) continue;
      const server = new Child(
        `${system} server`,
        '../systems/server-process.js',
        import.meta.url,
        [serverName],
        launcher,
      );
      const client = new Child(
        `${system} client`,
        '../systems/isolation/client-process.js',
        import.meta.url,
        [system],
        launcher,
      );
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
      for (let round = 1; needsRound(round, options, rounds.values(), ['dataP50Ms', 'bulkMBs']); round += 1) {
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
  }
  return rows;
}

/** Routes both ports of a server through the proxy. Returns the port for clients. */
async function putBehind(proxy: Child, server: Child, { port, bulkPort }: BenchServer): Promise<number> {
  const through = (target: number) =>
    proxy.request<number>('start', { ...LOSSY_PATH, hasExactDelays: false, port: target });
  if (bulkPort !== undefined) await server.request('nameBulkPort', await through(bulkPort));
  return await through(port);
}
