import { open, readFile, unlink } from 'node:fs/promises';
import { join } from 'node:path';
import type { Command } from 'commander';
import {
  type ClusterMember,
  certificateAdvice,
  type DirectorClient,
  fallbacksOf,
  formatTransports,
  groupBy,
  isForeign,
  isSilence,
  type NodeReport,
  type Problem,
  type Reach,
  type Survey,
  summarizeProblems,
  whatAndWhen,
} from '../../admin/index.js';
import {
  certificateName,
  chainExpiry,
  escapeText,
  formatDuration,
  messageOf,
  RpcError,
  showsSlowPeer,
} from '../../base/index.js';
import { openFilesMax, syncFileData } from '../../system/index.js';
import { withDirectors } from '../connect-client.js';
import { engineInUse } from '../engine/engine-in-use.js';
import { EXIT_FAILED, EXIT_OK, type Finish } from '../failure.js';
import { addConnect, type ConnectFlags, optionsOf } from '../input/shared-options.js';
import { print, printJson } from '../output/print.js';
import { surveyCluster } from '../survey-cluster.js';

interface DoctorFlags extends ConnectFlags {
  readonly data?: string;
}

export function addDoctor(program: Command, finish: Finish): void {
  const command = program
    .command('doctor')
    .description(
      'Check this machine and the cluster: directors, links in each traffic class and their datagram size, certificates, clocks, versions, QUIC engines and the TCP fallback, disk, socket buffers, open files. Suggests a fix for each problem.',
    )
    .option('--data <DIR>', 'also measure the disk of this data directory (default: no disk)');
  addConnect(command).action((flags: DoctorFlags) => finish(runDoctor(flags)));
}

/** The exit code is 1 when a check has failed. Warnings and tips do not count. */
async function runDoctor(flags: DoctorFlags): Promise<number> {
  const findings = [
    ...(await socketBuffers()),
    ...fileLimit(),
    await localEngine(flags),
    ...(flags.data === undefined ? [] : await diskSpeed(flags.data)),
    ...(await clusterFindings(flags)),
  ];
  if (flags.json) printJson(findings);
  else for (const finding of findings) print(describe(finding));
  return findings.some(({ state }) => state === 'failed') ? EXIT_FAILED : EXIT_OK;
}

async function clusterFindings(flags: DoctorFlags): Promise<Finding[]> {
  try {
    return await withDirectors(flags, async (directors, timeoutMs) => {
      const cluster = await surveyCluster(directors, timeoutMs, { all: flags.json });
      const { survey, wallMs, members, queried, reports, problems, warnings } = cluster;
      const links = await checkLinks(directors, survey, queried, queried.length < members.length);
      return [
        ...sampleSize(queried, members),
        ...problemFindings(flags.json ? problems : summarizeProblems(problems), wallMs),
        ...warnings.map(({ what, todo }) => warning('cluster', what, todo)),
        ...checkCluster(survey, members, wallMs, reports),
        ...links,
      ];
    });
  } catch (error) {
    const todo =
      RpcError.from(error).reason === 'UNAUTHENTICATED'
        ? 'check the certificates and CAs of both sides with `flotilla certs show`, and their releases with `flotilla --version`'
        : "check --connect, --certs, the load on the directors' machines, and that UDP or TCP is not blocked";
    return [{ check: 'cluster', state: 'failed', found: messageOf(error), todo }];
  }
}

function describe({ check, state, found, todo }: Finding): string {
  const line = escapeText(`${state.padEnd(7)}  ${check}: ${found}`);
  return todo === undefined ? line : `${line}\n         ${escapeText(todo)}`;
}

/** The result of one check of `flotilla doctor`. */
interface Finding {
  readonly check: string;
  /** A `tip` improves on a default with which the cluster works. */
  readonly state: 'ok' | 'tip' | 'warning' | 'failed';
  /** What was found. */
  readonly found: string;
  /** What to do; missing when there is nothing to do. */
  readonly todo?: string;
}

function ok(check: string, found: string): Finding {
  return { check, state: 'ok', found };
}

function tip(check: string, found: string, todo: string): Finding {
  return { check, state: 'tip', found, todo };
}

function warning(check: string, found: string, todo: string): Finding {
  return { check, state: 'warning', found, todo };
}

/** Checks the kernel's maximum UDP socket buffer size. Bursts that do not fit are dropped and retransmitted. */
async function socketBuffers(): Promise<Finding[]> {
  const found: Finding[] = [];
  for (const name of ['rmem_max', 'wmem_max']) {
    const text = await readFile(`/proc/sys/net/core/${name}`, 'utf8').catch(() => undefined);
    if (text === undefined) continue; // not Linux
    const bytes = Number(text);
    const check = `socket buffers (net.core.${name})`;
    const isEnough = bytes >= BUFFER_BYTES;
    found.push(
      isEnough
        ? ok(check, `${bytes} bytes`)
        : tip(
            check,
            `${bytes} bytes`,
            `run \`sysctl -w net.core.${name}=${BUFFER_BYTES}\`, and persist it in /etc/sysctl.d`,
          ),
    );
  }
  return found;
}

/** Checks the limit on open file descriptors. */
function fileLimit(): Finding[] {
  const limit = openFilesMax();
  if (limit === undefined) return [];
  if (limit >= FILES) return [ok('open files', String(limit))];
  return [
    tip(
      'open files',
      String(limit),
      `each TCP connection needs one, so for many clients raise it to ${FILES}: \`ulimit -n\`, or LimitNOFILE in the systemd unit`,
    ),
  ];
}

/** Reports the engine of nodes that this user starts here, which needs no cluster. */
async function localEngine(flags: DoctorFlags): Promise<Finding> {
  const check = 'QUIC engine of this machine';
  try {
    const { engine, description, todo } = await engineInUse(optionsOf(flags).transport);
    if (todo === undefined) return ok(check, description);
    return engine === 'none' ? warning(check, description, todo) : tip(check, description, todo);
  } catch (error) {
    return { check, state: 'failed', found: messageOf(error), todo: 'correct --config or the environment variable' };
  }
}

/** Measures the fsync latency of a data directory's disk. Every metadata write waits for an fsync. */
async function diskSpeed(dir: string): Promise<Finding[]> {
  const path = join(dir, `.doctor-${process.pid}`);
  const check = `disk of ${dir}`;
  const times: number[] = [];
  try {
    const file = await open(path, 'wx');
    try {
      const bytes = Buffer.alloc(WRITE_BYTES, 1);
      for (let at = 0; at < WRITES; at += 1) {
        const startedMs = performance.now();
        await file.write(bytes, 0, bytes.length, (at % WRITES_IN_PLACE) * WRITE_BYTES);
        await syncFileData(file);
        times.push(performance.now() - startedMs);
      }
    } finally {
      await file.close();
      await unlink(path);
    }
  } catch (error) {
    return [{ check, state: 'failed', found: messageOf(error), todo: 'check its path, owner and free space' }];
  }
  const p99Ms = times.sort((a, b) => a - b)[Math.floor(WRITES * 0.99)] ?? 0;
  const found = `${p99Ms.toFixed(1)} ms p99 fsync latency over ${WRITES} writes`;
  if (p99Ms <= DISK_MS) return [ok(check, found)];
  return [warning(check, found, 'use a dedicated SSD, or a larger raft.electionTimeoutMs')];
}

function sampleSize(queried: readonly ClusterMember[], members: readonly ClusterMember[]): Finding[] {
  if (queried.length === members.length) return [];
  return [
    ok('sample', `the checks of single nodes and their links cover ${queried.length} of ${members.length} nodes`),
  ];
}

export function problemFindings(problems: readonly Problem[], wallMs: number): Finding[] {
  if (problems.length === 0) return [ok('cluster', 'no problems found')];
  return problems.map((problem) => {
    const state = problem.state === 'down' ? 'failed' : 'warning';
    return { check: 'cluster', state, found: whatAndWhen(problem, wallMs), todo: problem.todo };
  });
}

/** Compares the nodes' reports with each other and with this machine's clock. */
function checkCluster(
  survey: Survey,
  members: readonly ClusterMember[],
  wallMs: number,
  reports: readonly NodeReport[],
): Finding[] {
  return [
    ...certificates(reports, wallMs),
    ...checkClocks(survey, wallMs),
    versions(members),
    ...checkTransports(reports),
    ...segmentation(survey),
  ];
}

/** Reports the first certificate to expire. `diagnose` reports those that expire soon. */
function certificates(reports: readonly NodeReport[], wallMs: number): Finding[] {
  const ends = reports.flatMap(({ member, activity: { certificateNotAfterMs: endMs, issuerExpiry } }) => {
    return endMs === undefined ? [] : [{ id: member.id, ...chainExpiry(endMs, issuerExpiry) }];
  });
  const [first] = ends.sort((a, b) => a.notAfterMs - b.notAfterMs);
  if (first === undefined || first.notAfterMs <= wallMs) return [];
  const found = `${ends.length} nodes have valid certificates; ${certificateName(first.issuer)} of ${first.id} expires first, in ${formatDuration(first.notAfterMs - wallMs)}`;
  return [ok('certificates', found)];
}

/** Checks clock skew: certificate validation and gossip compare timestamps from different machines. */
function checkClocks({ answering }: Survey, wallMs: number): Finding[] {
  return answering.flatMap(({ status }) => {
    const offMs = Math.abs(status.wallMs - wallMs);
    const check = `clock of ${status.id}`;
    // The tolerance covers network delay and the wait for the other directors.
    if (offMs < CLOCK_MS) return [ok(check, `within ${formatDuration(CLOCK_MS)} of this machine`)];
    return [warning(check, `${formatDuration(offMs)} off from this machine`, 'run an NTP client on both machines')];
  });
}

function versions(members: readonly ClusterMember[]): Finding {
  const found = [...new Set(members.flatMap(({ version }) => version ?? []))].sort();
  if (found.length <= 1) return ok('versions', `all nodes run ${found[0] ?? 'an unknown version'}`);
  return warning(
    'versions',
    `nodes run ${found.join(', ')}`,
    'finish the upgrade; `flotilla members` shows the version of each node',
  );
}

function checkTransports(reports: readonly NodeReport[]): Finding[] {
  const engines = formatTransports(reports);
  return [
    ...(engines === undefined ? [] : [ok('transport', engines)]),
    ...fallbacksOf(reports).map(({ what, todo }) => warning('fallback', what, todo)),
  ];
}

/** UDP GSO and GRO save most of the CPU time of large transfers. */
function segmentation({ answering }: Survey): Finding[] {
  return answering.flatMap(({ status: { id, segmentation: state } }) => {
    if (state === undefined) return [];
    const check = `segmentation offload of ${id}`;
    if (state === 'on') return [ok(check, 'on')];
    return [tip(check, state, 'transfers use more CPU time; UDP GSO and GRO need Linux 5.0 or newer')];
  });
}

/** A check whose request has failed. */
function unknown(check: string, error: unknown): Finding {
  const isLate = error instanceof RpcError && isSilence(error);
  const advice = isLate
    ? 'the director did not answer in time; check the load on its machine'
    : 'use an operator certificate (--as)';
  return warning(check, `unknown: ${messageOf(error)}`, advice);
}

/** Pings all nodes in each traffic class, from this machine and from every director. */
export async function checkLinks(
  client: DirectorClient,
  survey: Survey,
  members: readonly ClusterMember[],
  isSample: boolean,
): Promise<Finding[]> {
  const options = { timeoutMs: 7 * REACH_MS + members.length * REACH_MS_PER_NODE };
  // A ping cannot tell a member from a director of another cluster that has its id and address.
  const displaced = members.filter(({ address }) => isForeign(survey, address));
  const missing = displaced.map(({ id, address }): Finding => {
    return { check: `links to ${id}`, state: 'failed', found: `another cluster answers at ${address}` };
  });
  const links = (from: string, reaches: readonly Reach[]): Finding[] => {
    const own = reaches.filter(({ to }) => !displaced.some(({ id }) => id === to));
    return linksFrom(from, own);
  };
  const here = client.reach(members, REACH_MS).then((reaches) => links('this machine', reaches));
  const there = survey.answering.map(async ({ address, status: { id } }): Promise<Finding[]> => {
    try {
      const admin = client.admin(address);
      return links(id, await (isSample ? admin.reachSample(options) : admin.reach(options)));
    } catch (error) {
      return [unknown(`links from ${id}`, error)];
    }
  });
  return (await Promise.all([missing, here, ...there])).flat();
}

export function linksFrom(from: string, reaches: readonly Reach[]): Finding[] {
  const cut = reaches.flatMap(({ to, problems }) =>
    problems.map((problem): Finding => {
      const check = `link from ${from} to ${to} (${problem.trafficClass})`;
      const found = `no answer from ${problem.address}: ${problem.why}`;
      return { check, state: 'failed', found, todo: linkAdvice(from, to, problem) };
    }),
  );
  const nodes = reaches.length === 1 ? '1 node is' : `${reaches.length} nodes are`;
  const whole = ok(`links from ${from}`, `${nodes} reachable in the control, data and bulk classes`);
  return [...(cut.length > 0 ? cut : [whole]), ...datagramSizes(from, reaches)];
}

function linkAdvice(from: string, to: string, { trafficClass, address, why }: Reach['problems'][number]): string {
  const load = `check the load on its machine and on ${from}`;
  if (showsSlowPeer(why)) return `${to} is reachable, but slow or paused: ${load}`;
  if (why.includes('certificate')) return certificateAdvice(why);
  if (why.includes('ECONNREFUSED'))
    return `nothing listens at ${address}: start ${to}, or correct the address that it advertises`;
  const firewall = `allow UDP and TCP to and from ${address}`;
  // The other classes are only tried after a control ping has succeeded.
  const isLate = trafficClass !== 'control' && why.includes(' in time');
  if (isLate) return `${to} has just answered another ping, so it may be slow: ${load}; otherwise ${firewall}`;
  return `${firewall}; check that ${to} is running, is not overloaded, and advertises that address`;
}

/** One finding per datagram size, listing the nodes whose paths use it. */
function datagramSizes(from: string, reaches: readonly Reach[]): Finding[] {
  const bySize = groupBy(reaches, ({ datagrams }) => {
    if (datagrams === undefined) return undefined;
    const { bytes, bytesMax } = datagrams;
    return `${bytes} bytes (${bytes < bytesMax ? `the path drops datagrams of ${bytesMax}` : 'full size'})`;
  });
  return [...bySize].map(([size, group]) =>
    ok(`datagrams from ${from}`, `${size} to ${group.map(({ to }) => to).join(', ')}`),
  );
}

const BUFFER_BYTES = 4_194_304;
const FILES = 65_536;
const WRITES = 200;
const WRITES_IN_PLACE = 50;
const WRITE_BYTES = 4_096;
/** The p99 fsync latency that etcd also recommends. */
const DISK_MS = 10;
const CLOCK_MS = 10_000;
const REACH_MS = 3_000;
/** Twice the interval at which a director starts its pings. */
const REACH_MS_PER_NODE = 50;
