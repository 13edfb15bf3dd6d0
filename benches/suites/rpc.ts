import { messageOf } from '../../src/base/index.js';
import type { BenchOptions } from '../harness/arguments.js';
import { CertificateFiles } from '../harness/certificates.js';
import type { Goal } from '../harness/goal.js';
import { packageEntry } from '../harness/programs.js';
import type { Progress } from '../harness/progress.js';
import { type Figure, medianRows, type Row } from '../harness/row.js';
import { needsRound } from '../harness/spread.js';
import { type Suite, selected } from '../harness/suite.js';
import { formatValue } from '../harness/table.js';
import { runnableSystems } from '../systems/flotilla/engines.js';
import { TRANSPORTS, useTransport } from '../systems/flotilla/transport.js';
import { Deployment, isFlotilla, NATIVE_PEERS, prepareSystem, type Topology } from '../systems/rpc/deployment.js';
import { measureLoad } from '../systems/rpc/measure.js';
import { measureOneCall } from '../systems/rpc/one-call.js';
import { canCreateVeth } from '../systems/rpc/veth.js';
import type { LoadJob } from '../systems/types.js';

interface RpcCase {
  /** Cases with the same topology object share their processes. */
  readonly topology: Topology;
  /** Without it, the case measures a process that makes one call. */
  readonly load?: Pick<LoadJob, 'kind' | 'payloadBytes' | 'concurrency'>;
  /** The entry point of the package that such a process imports. Default: the root. */
  readonly entry?: 'client';
  readonly peers: readonly string[];
}

const PAIR: Topology = { servers: 1, connections: 1 };
const CLUSTER: Topology = { ...PAIR, isCluster: true };
const GRPC_GO = ['grpc-go', 'grpc-go-tuned'];
const RPC_PEERS = ['floor', ...GRPC_GO, 'rpcnet'];
const unary = (payloadBytes: number, concurrency: number) => ({ kind: 'unary', payloadBytes, concurrency }) as const;
const TRANSFER = { kind: 'transfer', payloadBytes: 256 * 1_024, concurrency: 1 } as const;

export const RPC_CASES: Readonly<Record<string, RpcCase>> = {
  'unary-64B-c1': { topology: PAIR, load: unary(64, 1), peers: [...RPC_PEERS, 'http2', 'nats'] },
  'unary-64B-c64': { topology: PAIR, load: unary(64, 64), peers: [...RPC_PEERS, 'http2', 'nats'] },
  'unary-64B-c512': { topology: PAIR, load: unary(64, 512), peers: [...RPC_PEERS, 'nats'] },
  'unary-10KB-c64': { topology: PAIR, load: unary(10_240, 64), peers: [...RPC_PEERS, 'http2', 'nats'] },
  'stream-1KB': {
    topology: PAIR,
    load: { kind: 'stream', payloadBytes: 1_024, concurrency: 1 },
    peers: [...GRPC_GO, 'http2'],
  },
  'connections-200': { topology: { servers: 1, connections: 200 }, load: unary(64, 200), peers: RPC_PEERS },
  'workers-100': {
    topology: { servers: 100, connections: 1, isCluster: true },
    load: unary(64, 256),
    peers: ['floor', ...GRPC_GO],
  },
  'transfer-1GiB': { topology: { ...PAIR, isVeth: true }, load: TRANSFER, peers: ['quic-go', 'http2'] },
  'one-call-process': { topology: CLUSTER, peers: ['nats'] },
  'one-call-client': { topology: CLUSTER, entry: 'client', peers: ['nats'] },
};

const RATE = { metric: 'rps', unit: 'Calls per second', better: 'higher' } as const;
const THROUGHPUT = { metric: 'throughput', unit: 'MiB per second', better: 'higher' } as const;
const LATENCY = { metric: 'p50Ms', unit: 'Median latency in ms', better: 'lower' } as const;
const SERVER_CPU = { metric: 'serverCpuUsPerCall', unit: 'Server CPU time per call in µs', better: 'lower' } as const;
const SERVER_MEMORY = { metric: 'serverRssMiB', unit: 'Server memory in MiB', better: 'lower' } as const;
const RUN_TIME = { metric: 'wallMs', unit: 'Time from start to exit in ms', better: 'lower' } as const;

const ratio = (name: string, metric: string, system: string, peer: string, bound: Partial<Goal>): Goal => ({
  case: name,
  metric,
  system,
  against: { system: peer },
  ...bound,
});

/**
 * Measures Flotilla on each transport alongside its peers, each with a server process and its own client in another
 * process. Every round measures all systems of a case, so that changes in the load of the machine affect all of them.
 * Large deployments run one at a time instead, because their gossip and keep-alives would take CPU time from the others.
 *
 * The server echoes each request. Flotilla's client is an `RpcChannel`, except in the cases with a cluster. `floor` is
 * a minimal MessagePack RPC over `node:tls`, which shows what Node.js can do. `grpc-go-tuned` has `GOMAXPROCS=1
 * GOGC=400`, and `rpcnet` is a Rust framework over QUIC. All systems use mutual TLS 1.3, except that RpcNet has no
 * client certificates. A peer is skipped if Go, Rust or nats-server is missing for it.
 *
 * Node.js processes get `--settle` seconds of load first, so that V8 has optimised them. The `-cold` rows show their
 * first second.
 */
export const rpcSuite: Suite = {
  cases: Object.keys(RPC_CASES),
  systems: [...Object.keys(TRANSPORTS), ...new Set(Object.values(RPC_CASES).flatMap(({ peers }) => peers))],
  onRequest: ['flotilla'],
  charts: [
    { case: 'unary-64B-c1', title: '64 bytes, sequential', ...LATENCY },
    { case: 'unary-64B-c1-cold', title: '64 bytes, sequential, in the first second', ...LATENCY },
    { case: 'unary-64B-c64', title: '64 bytes, 64 calls in flight', ...RATE },
    { case: 'unary-64B-c512', title: '64 bytes, 512 calls in flight', ...RATE },
    { case: 'unary-10KB-c64', title: '10 KB, 64 calls in flight', ...RATE },
    { case: 'stream-1KB', title: 'Server stream of 1 KB messages', ...RATE, unit: 'Messages per second' },
    { case: 'connections-200', title: '200 connections, one call in flight on each', ...SERVER_CPU },
    { case: 'connections-200', title: '200 connections, one call in flight on each', ...SERVER_MEMORY },
    { case: 'workers-100', title: 'One client, 100 workers in one process', ...RATE },
    { case: 'transfer-1GiB', title: 'Download between network namespaces', ...THROUGHPUT },
    { case: 'one-call-process', title: 'A process that makes one call', ...RUN_TIME },
    { case: 'one-call-client', title: 'The same, importing flotilla-rpc/client', ...RUN_TIME },
  ],
  goals: [
    ratio('connections-200', 'serverCpuUsPerCall', 'addon', 'grpc-go', { atMost: 1 / 1.3 }),
    // 100 us on a machine on which the floor needs 50.
    ratio('connections-200', 'serverCpuUsPerCall', 'matrixai', 'floor', { atMost: 2 }),
    ratio('unary-64B-c1', 'p50Ms', 'addon', 'grpc-go', { atMost: 1 }),
    ratio('unary-64B-c1', 'p50Ms', 'matrixai', 'floor', { atMost: 1.5 }),
    ratio('unary-10KB-c64', 'rps', 'addon', 'rpcnet', { atLeast: 2 }),
    ratio('unary-10KB-c64', 'rps', 'matrixai', 'rpcnet', { atLeast: 1 }),
    ratio('workers-100', 'rps', 'addon', 'floor', { atLeast: 0.8 }),
    ratio('workers-100', 'rps', 'matrixai', 'floor', { atLeast: 0.35 }),
    ratio('transfer-1GiB', 'throughput', 'addon', 'quic-go', { atLeast: 1.2 }),
    // 70 MiB/s on a machine on which quic-go reaches 171.
    ratio('transfer-1GiB', 'throughput', 'matrixai', 'quic-go', { atLeast: 0.4 }),
    ...['one-call-process', 'one-call-client'].flatMap((name) =>
      ['addon', 'matrixai'].map((engine) => ratio(name, 'wallMs', engine, 'nats', { atMost: 1.5 })),
    ),
  ],
  describe: ({ rounds, seconds, warmupSeconds, settleSeconds, ratePerSecond }) =>
    `new Node.js processes get ${settleSeconds} s of load (cold: its first second), then ${rounds} rounds of ` +
    `${seconds} s after ${warmupSeconds} s of warm-up, interleaved except for large deployments, median of rounds, ` +
    `${ratePerSecond === undefined ? 'closed loop' : `open loop at ${ratePerSecond} calls/s`}, ` +
    'mutual TLS 1.3 (rpcnet: server certificate only), grpc-go-tuned: GOMAXPROCS=1 GOGC=400',
  datagrams: ({ datagramBytes = DATAGRAM_BYTES }) =>
    `at most ${datagramBytes} bytes (quic-go: ${DATAGRAM_BYTES}, rpcnet: 1472); TCP keeps the segments of its device`,
  run: runRpc,
};

const DATAGRAM_BYTES = 1_350;

interface Run {
  readonly options: BenchOptions;
  readonly progress: Progress;
  readonly certificates: CertificateFiles;
  /** The systems that can run, with the programs of the native ones. */
  readonly programs: ReadonlyMap<string, string | undefined>;
}

async function runRpc(options: BenchOptions, progress: Progress): Promise<Row[]> {
  useTransport({ datagramBytesMax: options.datagramBytes ?? DATAGRAM_BYTES });
  const groups = new Map<Topology, string[]>();
  for (const name of selected(rpcSuite.cases, options.cases)) {
    const { topology } = caseOf(name);
    if (topology.isVeth === true && !canCreateVeth()) skip(name, 'it needs Linux, root, unshare, nsenter and ip');
    else groups.set(topology, [...(groups.get(topology) ?? []), name]);
  }
  const programs = await prepareSystems([...groups.values()].flat(), options, progress);
  const certificates = new CertificateFiles();
  const rows: Row[] = [];
  try {
    for (const [topology, names] of groups) {
      const isLarge = topology.servers > 1 || topology.connections > 1;
      for (const together of isLarge ? [...programs].map((one) => new Map([one])) : [programs]) {
        rows.push(...(await runTopology(topology, names, { options, progress, certificates, programs: together })));
      }
    }
  } finally {
    certificates.remove();
  }
  return rows;
}

async function prepareSystems(names: string[], options: BenchOptions, progress: Progress): Promise<Run['programs']> {
  const programs = new Map<string, string | undefined>();
  for (const system of await runnableSystems(rpcSuite, options)) {
    if (!names.some((name) => takesPart(system, name))) continue;
    try {
      if (system in NATIVE_PEERS) {
        if (options.ratePerSecond !== undefined) throw new Error('its client has no open loop');
        progress.show(`building ${system}, which can take minutes the first time`);
      }
      programs.set(system, await prepareSystem(system));
    } catch (error) {
      progress.clear();
      skip(system, messageOf(error));
    }
  }
  return programs;
}

async function runTopology(topology: Topology, names: readonly string[], run: Run): Promise<Row[]> {
  const { options, progress } = run;
  const sized = options.smoke
    ? { ...topology, servers: Math.min(topology.servers, 3), connections: Math.min(topology.connections, 3) }
    : topology;
  const deployments: Deployment[] = [];
  const [rows, coldRows]: [Row[], Row[]] = [[], []];
  try {
    for (const [system, program] of run.programs) {
      const own = names.filter((name) => takesPart(system, name));
      if (own.length === 0) continue;
      // Once their one event loop is saturated, the workers miss their leases and probes, and reconnecting adds to the load.
      if (system === 'tcp' && sized.servers >= 100 && !options.systems.includes('tcp')) {
        progress.clear();
        skip(`tcp in ${own.join(', ')}`, 'it can overload the process; --system tcp runs it');
        continue;
      }
      progress.show(`starting and warming up ${system} for ${own.join(', ')}`);
      const deployment = new Deployment(system, program, sized);
      deployments.push(deployment);
      await deployment.start(run.certificates);
      coldRows.push(...(await settle(deployment, own, names[0], options)));
    }
    for (const name of names) {
      const able = deployments.filter(({ system }) => takesPart(system, name));
      rows.push(...(await runCase(name, able, run)));
    }
  } finally {
    await Promise.all(deployments.map((deployment) => deployment.stop()));
  }
  return [...rows, ...coldRows];
}

/** Gives V8 time to compile the code of every case. Returns the figures of the first second, if it belongs to `coldCase`. */
async function settle(
  deployment: Deployment,
  names: readonly string[],
  coldCase: string | undefined,
  { settleSeconds, smoke }: BenchOptions,
): Promise<Row[]> {
  const { system } = deployment;
  const coldMs = smoke ? 50 : 1_000;
  const totalMs = system in NATIVE_PEERS ? 0 : settleSeconds * 1_000 - coldMs;
  let cold: Figure[] = [];
  for (const name of names) {
    const { load } = caseOf(name);
    if (load === undefined) continue;
    // A transfer runs little code very often, so it needs less time.
    const job = { ...load, warmupMs: 0, ratePerSecond: undefined, messages: smoke ? 4 : 512 };
    if (name === coldCase) cold = await measureLoad(deployment, { ...job, measureMs: coldMs });
    if (totalMs > 0 && load.kind !== 'transfer')
      await measureLoad(deployment, { ...job, measureMs: totalMs / names.length });
  }
  return cold
    .filter(({ metric }) => /^(rps|throughput|p50Ms|serverCpuUsPerCall)$/.test(metric))
    .map((figure) => ({ suite: 'rpc', case: `${coldCase}-cold`, system, ...figure }));
}

async function runCase(name: string, deployments: readonly Deployment[], run: Run): Promise<Row[]> {
  const { options, progress, certificates } = run;
  const { load, entry } = caseOf(name);
  const module = load === undefined ? await moduleOf(entry, run) : '';
  const { files } = await certificates.issue('client', 'bench-client');
  const timing = {
    warmupMs: load?.kind === 'transfer' ? 0 : options.warmupSeconds * 1_000,
    measureMs: options.seconds * 1_000,
    ratePerSecond: options.ratePerSecond,
    // Up to three rounds add up to 1 GiB. More rounds are no shorter, or they would only measure a transfer's start.
    messages: options.smoke ? 16 : Math.ceil(2 ** 30 / TRANSFER.payloadBytes / Math.min(3, options.rounds)),
  };
  const roundCount = load === undefined && !options.smoke ? 2 * options.rounds : options.rounds;
  const rounds = new Map<string, Figure[][]>(deployments.map(({ system }) => [system, []]));
  const metrics = rpcSuite.charts?.filter((chart) => chart.case === name).map(({ metric }) => metric);
  for (let round = 1; needsRound(round, { ...options, rounds: roundCount }, rounds.values(), metrics); round++) {
    for (const each of deployments) {
      const figures = await (load === undefined
        ? measureOneCall(each, files, module)
        : measureLoad(each, { ...load, ...timing }));
      rounds.get(each.system)?.push(figures);
      const first = `${formatValue(figures[0]?.value)} ${figures[0]?.unit}`;
      progress.show(`${name} ${each.system} round ${round}/${roundCount}: ${first}`);
    }
  }
  return [...rounds].flatMap(([system, figures]) => medianRows({ suite: 'rpc', case: name, system }, figures));
}

/** Users import the bundled package. A smoke run saves its build. */
async function moduleOf(entry: RpcCase['entry'], { options, progress }: Run): Promise<string> {
  if (options.smoke)
    return import.meta.resolve(entry === undefined ? '../../src/index.js' : '../../src/entries/client.js');
  progress.show('updating the package in lib');
  return await packageEntry(entry ?? 'index');
}

function caseOf(name: string): RpcCase {
  const found = RPC_CASES[name];
  if (found === undefined) throw new Error(`unknown case ${name}`);
  return found;
}

function takesPart(system: string, name: string): boolean {
  return isFlotilla(system) || caseOf(name).peers.includes(system);
}

function skip(what: string, reason: string): void {
  process.stdout.write(`skipped: ${what}, because ${reason.trim()}\n\n`);
}
