import {
  certificateName,
  chainExpiry,
  deniedIn,
  escapeText,
  formatDuration,
  issuerAdvice,
  showsSlowPeer,
} from '../base/index.js';
import type { NodeActivity } from '../node/index.js';
import { type GroupView, groupViews, type Survey } from './ask-directors.js';
import type { ClusterMember, ClusterStatus, GroupMember } from './cluster-service.js';
import type { NodeReport } from './director-client.js';
import { groupBy } from './group-by.js';
import { jobProblems, jobWarnings } from './job-problems.js';

/** Something that is wrong with a cluster, and what to do about it. */
export interface Problem {
  /** `down` when the cluster accepts no writes or serves no calls. */
  readonly state: 'down' | 'degraded';
  readonly what: string;
  readonly todo: string;
}

type Warning = Omit<Problem, 'state'>;

/**
 * The cluster's problems, worst first. An empty list means that it is healthy.
 *
 * @param reports the nodes' own reports, if they were requested
 */
export function problemsOf(
  survey: Survey,
  members: readonly ClusterMember[],
  wallMs: number,
  reports: readonly NodeReport[] = [],
): Problem[] {
  const views = groupViews(survey);
  const problems = [
    // Among equally severe problems, causes come before their effects.
    ...certificates(survey, wallMs),
    ...expiredWorkers(survey),
    ...fullDisks(survey),
    ...fullMemories(survey),
    ...foreignDirectors(survey, views),
    ...views.flatMap(leaderless),
    ...silentDirectors(survey, views, members),
    ...(partitionedPairs(reports).length > 0 ? [] : partitionedDirectors(survey, views, starvedNodes(reports))),
    ...problemsOfNodes(reports, wallMs),
    ...oldBackups(survey, wallMs),
    ...lostWorkers(survey),
    ...unreadyWorkers(members),
    ...workersIn(survey, members),
    ...missingMethods(survey),
    ...jobProblems(survey).map((problem): Problem => ({ state: 'degraded', ...problem })),
  ];
  return problems.sort((a, b) => Number(b.state === 'down') - Number(a.state === 'down'));
}

/** What will become a problem unless an operator acts. Warnings do not affect the verdict. */
export function warningsOf(survey: Survey, wallMs: number, reports: readonly NodeReport[] = []): Warning[] {
  return [...expiringIssuers(survey, wallMs, reports), ...jobWarnings(survey)];
}

/** The first lines of `flotilla status`: whether the cluster is healthy and, if not, what to do. */
export function formatVerdict(problems: readonly Problem[], survey: Survey): string {
  const [first] = problems;
  if (first === undefined) {
    const { workers } = survey.answering[0]?.status ?? { workers: { active: 0 } };
    return `WELL: ${plural(survey.answering.length, 'director')} and ${plural(workers.active, 'worker')}`;
  }
  return summarizeProblems(problems)
    .map(({ state, what, todo }) => escapeText(`${state.toUpperCase()}: ${what}: ${todo}`))
    .join('\n');
}

/** Shortens a list for human readers: of the problems with the same remedy, it keeps the first few and counts the rest. */
export function summarizeProblems(problems: readonly Problem[]): Problem[] {
  const totals = new Map<string, number>();
  const numbered = problems.map((problem) => {
    const number = (totals.get(problem.todo) ?? 0) + 1;
    totals.set(problem.todo, number);
    return { problem, number };
  });
  return numbered
    .filter(({ number }) => number <= SIMILAR_MAX)
    .map(({ problem, number }) => {
      const omitted = (totals.get(problem.todo) ?? 0) - SIMILAR_MAX;
      if (number > 1 || omitted <= 0) return problem;
      return { ...problem, what: `${problem.what} (${plural(omitted, 'similar problem')} not listed)` };
    });
}

/** Addresses at which a director of another cluster answers. */
function foreignDirectors({ answering, silent }: Survey, [view]: readonly GroupView[]): Problem[] {
  const own = answering.map(({ address }) => address).join(',');
  return silent.flatMap(({ address, error }): Problem[] => {
    if (error.reason !== 'CLUSTER_MISMATCH') return [];
    const node = view?.group.members.find((member) => member.address === address)?.node;
    const todo =
      node === undefined
        ? `stop it if it is left over from before a \`recover\` or \`restore\`; otherwise use --connect ${own}`
        : `stop or move that director, and start this cluster's ${node}; if ${node} has lost its data, see "Replacing a director that lost its disk" in the book; only if that cluster was recovered or restored from this one, keep it, and stop the directors at ${own} for good`;
    const state = view?.group.leader === undefined ? 'down' : 'degraded';
    return [{ state, what: `another cluster answers at ${address} (${error.message})`, todo }];
  });
}

function leaderless({ group }: GroupView): Problem[] {
  if (group.leader !== undefined) return [];
  const voters = group.members.filter(({ role }) => role === 'voter').length;
  const needed = Math.floor(voters / 2) + 1;
  return [
    {
      state: 'down',
      what: `no leader of group ${group.name}, so it accepts no writes`,
      todo: `${needed} of its ${voters} voters must be running and reach one another; start the missing ones; only if most have lost their data, see "Recovering from quorum loss" in the book`,
    },
  ];
}

function fullDisks({ answering }: Survey): Problem[] {
  const isFull = ({ status }: Survey['answering'][number]): boolean => status.groups.some((group) => group.isDiskFull);
  const full = answering.filter(isFull);
  const isDown = full.length > answering.length / 2;
  // A director detects a full disk only when it writes.
  const nearly = answering.filter((each) => !isFull(each) && isNearlyFull(each.status.disk));
  return [
    ...full.map(
      ({ status }): Problem => ({
        state: isDown ? 'down' : 'degraded',
        what: `no space on the disk of director ${status.id}`,
        todo: `${FREE_SPACE}, or delete keys and compact their history`,
      }),
    ),
    ...nearly.map(
      ({ status: { id, disk } }): Problem => ({
        state: 'degraded',
        what: `the disk of director ${id} is nearly full: ${Math.floor((disk?.freeBytes ?? 0) / 2 ** 20)} MiB are left`,
        todo: FREE_SPACE,
      }),
    ),
  ];
}

function isNearlyFull(disk: ClusterStatus['disk']): boolean {
  return disk !== undefined && disk.freeBytes < Math.min(FREE_BYTES_MIN, disk.sizeBytes * FREE_SHARE_MIN);
}

function fullMemories({ answering }: Survey): Problem[] {
  const todo =
    'delete keys, or raise `metadata.memoryBytesMax` of all directors (--metadata-memory), restarting one at a time';
  return answering.flatMap(({ status: { id, metadata, groups } }): Problem[] => {
    const fullness = metadata?.fullness ?? 0;
    if (fullness < NEARLY_FULL) return [];
    const isLeader = groups.some((group) => group.id === 0 && group.leader === id);
    if (fullness >= 1 && isLeader) {
      return [{ state: 'down', what: `the metadata is full at director ${id}, so it accepts no writes`, todo }];
    }
    const what = `the metadata has used ${Math.floor(fullness * 100)} % of its quota at director ${id}`;
    return [{ state: 'degraded', what, todo }];
  });
}

function certificates({ answering }: Survey, wallMs: number): Problem[] {
  const stateOnceExpired = answering.length < 3 ? 'down' : 'degraded';
  return answering.flatMap(({ status }) => certificate(`director ${status.id}`, status, wallMs, stateOnceExpired));
}

/** Until a CA has expired, it is only a warning. But a problem names it if renewing the node's certificate would not help. */
function certificate(
  node: string,
  { certificateNotAfterMs: leafMs, issuerExpiry }: Pick<NodeActivity, 'certificateNotAfterMs' | 'issuerExpiry'>,
  wallMs: number,
  stateOnceExpired: Problem['state'],
): Problem[] {
  if (leafMs === undefined) return [];
  const { notAfterMs, issuer } = chainExpiry(leafMs, issuerExpiry);
  const isOver = notAfterMs <= wallMs;
  if (!isOver && leafMs - wallMs > WARN_BEFORE_MS) return [];
  const state = isOver ? stateOnceExpired : 'degraded';
  const when = isOver ? 'has expired' : `expires in ${formatDuration(notAfterMs - wallMs)}`;
  if (issuer === undefined) return [{ state, what: `the certificate of ${node} ${when}`, todo: RENEW }];
  return [{ state, what: `${certificateName(issuer)} of ${node} ${when}`, todo: issuerAdvice(issuer) }];
}

/** Many nodes have the same CA, so they share one line. */
function expiringIssuers({ answering }: Survey, wallMs: number, reports: readonly NodeReport[]): Warning[] {
  const issuerByNode = new Map([
    ...answering.map(({ status }) => [`director ${status.id}`, status.issuerExpiry] as const),
    ...reports.map(({ member, activity }) => [`${member.role} ${member.id}`, activity.issuerExpiry] as const),
  ]);
  const expiring = [...issuerByNode].flatMap(([node, issuer]) => {
    if (issuer === undefined || issuer.notAfterMs <= wallMs || issuer.notAfterMs - wallMs > CA_WARN_BEFORE_MS)
      return [];
    return [{ node, issuer }];
  });
  const groups = groupBy(expiring, ({ issuer }) => `${issuer.notAfterMs} ${issuer.subject}`);
  return [...groups.values()].map(([{ issuer, node }, ...others]) => {
    const nodes = others.length === 0 ? node : `${node} and ${plural(others.length, 'other node')}`;
    const what = `${certificateName(issuer)} of ${nodes} expires in ${formatDuration(issuer.notAfterMs - wallMs)}`;
    return { what, todo: issuerAdvice(issuer) };
  });
}

/** These workers cannot connect to report the problem themselves. */
function expiredWorkers({ answering }: Survey): Problem[] {
  const workers = new Set(answering.flatMap(({ status }) => status.expiredWorkers ?? []));
  return [...workers].map((worker) => ({
    state: 'degraded',
    what: `the certificate of worker ${worker} has expired, so the worker was removed`,
    todo: RENEW,
  }));
}

/** A site may lose many workers at the same time, so they share one line. */
function lostWorkers({ answering }: Survey): Problem[] {
  const expired = new Set(answering.flatMap(({ status }) => status.expiredWorkers ?? []));
  const all = answering.flatMap(({ status }) => status.lostWorkers ?? []).filter(({ id }) => !expired.has(id));
  // Only the director at which a worker has renewed its lease knows its certificate, so its report comes last and wins.
  const reports = [...all, ...all.filter(({ rejection }) => rejection !== undefined)];
  const lost = [...new Map(reports.map((worker) => [worker.id, worker])).values()];
  const rejected = lost.flatMap(({ id, address, rejection }): Problem[] => {
    const what = `worker ${id} at ${address} was removed, because ${rejection}`;
    return rejection === undefined ? [] : [{ state: 'degraded', what, todo: certificateAdvice(rejection) }];
  });
  const [first, ...others] = lost.filter(({ rejection }) => rejection === undefined);
  if (first === undefined) return rejected;
  const { id, address, agoMs } = first;
  const more = others.length === 0 ? '' : ` (and ${plural(others.length, 'other worker')})`;
  const what = `worker ${id} at ${address} has exited or is unresponsive, and was removed ${formatDuration(agoMs)} ago${more}`;
  const todo =
    'check its process, its log and the load on its machine; then restart it, or, if it runs, check its path to the directors';
  return [...rejected, { state: 'degraded', what, todo }];
}

/** What to do about a rejected certificate. A renewal keeps the key, so it would undo a revocation. */
export function certificateAdvice(rejection: string): string {
  if (deniedIn(rejection) !== undefined)
    return 'do not renew a revoked certificate: if its holder is still needed, give it a new key and certificate';
  if (rejection.includes('certificate is for')) return 'another node has that address: stop or move it';
  return rejection.includes('expired') ? RENEW : 'check the certificates and CAs of both sides: `flotilla certs show`';
}

function silentDirectors(
  { answering, silent }: Survey,
  views: readonly GroupView[],
  members: readonly ClusterMember[],
): Problem[] {
  const directors = views[0]?.group.members ?? [];
  const hasQuorum = views.every(({ leader }) => leader !== undefined);
  return directors
    .filter(({ node }) => !answering.some(({ status }) => status.id === node))
    .flatMap(({ node, address = 'an unknown address', silentMs = 0 }): Problem | [] => {
      const error = silent.find((each) => each.address === address)?.error;
      if (error?.reason === 'CLUSTER_MISMATCH') return [];
      if (error?.reason === 'UNAUTHENTICATED') {
        const what = `director ${node} cannot be queried: ${error.message}`;
        return { state: 'degraded', what, todo: certificateAdvice(error.message) };
      }
      if (error !== undefined && showsSlowPeer(error.message)) {
        const what = `director ${node} at ${address} does not answer in time, but its process exists`;
        return { state: 'degraded', what, todo: CHECK_LOAD };
      }
      if (members.some(({ id, role, liveness }) => id === node && role === 'director' && liveness === 'alive')) {
        const what = `director ${node} at ${address} is alive, but does not answer here`;
        const todo = `${CHECK_LOAD}, or allow UDP or TCP between that address and this machine; a tunnel reaches only one director`;
        return { state: 'degraded', what, todo };
      }
      // A starved director misses this command's deadline, but still answers the leader now and then.
      const isGone = hasQuorum && silentMs > GONE_MS;
      const removal = isGone ? `; only if its data is lost, \`flotilla member remove ${node}\`` : '';
      const todo = `start it, or, if it runs, ${CHECK_LOAD}${removal}`;
      return { state: 'degraded', what: `director ${node} at ${address} does not answer`, todo };
    });
}

/** Directors that respond to this command but have no contact with the leader, unless starvation explains that. */
function partitionedDirectors(
  { answering }: Survey,
  views: readonly GroupView[],
  starved: ReadonlySet<string>,
): Problem[] {
  const [view] = views;
  const leader = view?.group.leader;
  if (view?.leader === undefined || leader === undefined || starved.has(leader)) return [];
  const isPartitioned = ({ node, silentMs = 0 }: GroupMember): boolean =>
    node !== leader &&
    !starved.has(node) &&
    silentMs > PARTITIONED_MS &&
    answering.some(({ status }) => status.id === node);
  return view.group.members.filter(isPartitioned).map(({ node, silentMs = 0 }) => ({
    state: 'degraded',
    what: `directors ${leader} and ${node} have had no contact for ${formatDuration(silentMs)}, though both answer here`,
    todo: 'allow UDP and TCP between their addresses in both directions, and check their logs for a rejected certificate',
  }));
}

/** All directors report the same backup state. */
function oldBackups({ answering }: Survey, wallMs: number): Problem[] {
  const backups = answering.find(({ status }) => status.backups !== undefined)?.status.backups;
  if (backups === undefined) return [];
  const { last, failure, intervalMs } = backups;
  const age = last === undefined ? 'there is none yet' : `the last one is ${formatDuration(wallMs - last.atMs)} old`;
  if (failure !== undefined) {
    const what = `the scheduled backup at director ${failure.director} has failed, and ${age}`;
    return [{ state: 'degraded', what, todo: failure.message }];
  }
  if (last === undefined || wallMs - last.atMs < 2 * intervalMs + BACKUP_GRACE_MS) return [];
  const todo = 'start a director with the `backup` options';
  return [{ state: 'degraded', what: `scheduled backups have stopped: ${age}`, todo }];
}

function workersIn({ answering }: Survey, members: readonly ClusterMember[]): Problem[] {
  const workers = members.filter(({ role }) => role === 'worker');
  const todo = 'start one: `flotilla worker`';
  // A cluster that replaces etcd needs no workers.
  if (workers.length === 0 && members.length > 0 && !answering.some(({ status }) => status.servesEtcd)) {
    const hasLost = answering.some(({ status }) => status.lostWorkers !== undefined);
    const unless = hasLost ? ', unless a removed worker still runs' : '';
    const what = `no worker is registered, so no call is served${unless}`;
    return [{ state: 'down', what, todo }];
  }
  if (workers.length > 0 && workers.every(({ state }) => state === 'draining')) {
    return [{ state: 'down', what: 'all workers are draining, so no new call is served', todo }];
  }
  return workers
    .filter(({ liveness = 'alive' }) => liveness !== 'alive')
    .map(({ id, address, liveness }) => ({
      state: 'degraded',
      what: `worker ${id} at ${address} is ${liveness}: it answers late or not at all`,
      todo: 'check the load on its machine, and `flotilla top`',
    }));
}

/** A shared dependency can make many workers unready, so those with the same reason share one line. */
function unreadyWorkers(members: readonly ClusterMember[]): Problem[] {
  const active = members.filter(({ role, state }) => role === 'worker' && state === 'active');
  const isDown = active.every(({ unready }) => unready !== undefined);
  return [...groupBy(active, ({ unready }) => unready)].map(([reason, [{ id }, ...others]]) => {
    const who =
      others.length === 0 ? `worker ${id} is` : `worker ${id} and ${plural(others.length, 'other worker')} are`;
    return {
      state: isDown ? 'down' : 'degraded',
      what: `${who} not ready (${reason})`,
      todo: "see the worker's log and fix the cause; it then takes work again automatically",
    };
  });
}

/** Each client reports to one director only, so the reports of all directors are combined. */
function missingMethods({ answering }: Survey): Problem[] {
  const methods = new Set(answering.flatMap(({ status: { missing = [] } }) => missing.map(({ method }) => method)));
  return [...methods].map((method) => ({
    state: 'degraded',
    what: `no worker serves \`${method}\`, but clients call it`,
    todo: 'start a worker with it: `flotilla worker --service FILE`; or correct the name in the clients',
  }));
}

/** `1 worker`, `2 workers`. */
export function plural(number: number, what: string): string {
  return `${number} ${what}${number === 1 ? '' : 's'}`;
}

/** Problems in the nodes' own reports: CPU starvation, broken links, expiring certificates. */
export function problemsOfNodes(reports: readonly NodeReport[], wallMs: number): Problem[] {
  return [
    ...reports.flatMap(starvationProblems),
    ...partitionedPaths(reports),
    ...reports.flatMap((report) => workerCertificate(report, wallMs)),
  ];
}

/** The pairs of nodes that cannot exchange datagrams, although other nodes reach both and neither is starved of CPU. */
export function partitionedPairs(reports: readonly NodeReport[]): (readonly [string, string])[] {
  const missedBy = new Map(
    reports.map(({ member, activity }) => {
      const missed = activity.paths.filter((path) => path.missed >= MISSED_MIN);
      return [member.id, new Set<string>(missed.map(({ to }) => to))];
    }),
  );
  /** Whether direct probes between the two nodes have failed repeatedly in both directions. */
  const isLost = (from: string, to: string): boolean =>
    missedBy.get(from)?.has(to) === true && missedBy.get(to)?.has(from) === true;
  const starved = starvedNodes(reports);
  const isReached = (node: string): boolean =>
    !starved.has(node) &&
    reports.some(({ activity }) => activity.paths.some(({ to, missed }) => to === node && missed === 0));
  const candidates = [...missedBy]
    .filter(([id, missed]) => [...missed].some((to) => isLost(id, to)) && isReached(id))
    .map(([id]) => id);
  return candidates.flatMap((id, at) =>
    candidates
      .slice(at + 1)
      .filter((other) => isLost(id, other))
      .map((other) => [id, other] as const),
  );
}

/** Whether a node's event-loop delay is high enough to affect all its clients. */
export function isStarved({ loopDelayMs }: Pick<NodeActivity['stats'], 'loopDelayMs'>): boolean {
  return loopDelayMs !== undefined && (loopDelayMs.p99Ms >= STARVED_MS || loopDelayMs.maxMs >= STOPPED_MS);
}

function starvedNodes(reports: readonly NodeReport[]): Set<string> {
  return new Set(reports.filter(({ activity }) => isStarved(activity.stats)).map(({ member }) => member.id));
}

function starvationProblems({ member: { id, role }, activity: { stats } }: NodeReport): Problem[] {
  if (!isStarved(stats)) return [];
  const late = formatDuration(stats.loopDelayMs?.maxMs ?? 0);
  return [
    {
      state: 'degraded',
      what: `${role} ${id} is starved of CPU: its event loop runs up to ${late} late`,
      todo: 'give its machine or container more CPU, or move long computations out of its handlers',
    },
  ];
}

function partitionedPaths(reports: readonly NodeReport[]): Problem[] {
  const pairs = partitionedPairs(reports).map(([from, to]) => `${from} and ${to}`);
  if (pairs.length === 0) return [];
  const more = pairs.length > NAMED_MAX ? `, and ${pairs.length - NAMED_MAX} more pairs` : '';
  const what = `no datagrams pass between ${pairs.slice(0, NAMED_MAX).join(', ')}${more}, though other nodes reach them`;
  return [{ state: 'degraded', what, todo: 'allow UDP between their addresses in both directions' }];
}

/** Workers only: directors report their certificates in their status. */
function workerCertificate({ member: { id, role }, activity }: NodeReport, wallMs: number): Problem[] {
  return role === 'director' ? [] : certificate(`worker ${id}`, activity, wallMs, 'degraded');
}

export const FREE_SPACE = 'free space on that disk (keep all log and snapshot files)';
const CHECK_LOAD = 'check whether it is paused or short of CPU';
const RENEW = 'replace its files, which are reloaded without a restart: `flotilla certs init --renew`';
const NEARLY_FULL = 0.85;
/** Scheduled backups leave twice as much free. */
const FREE_BYTES_MIN = 512 * 2 ** 20;
const FREE_SHARE_MIN = 0.025;
const WARN_BEFORE_MS = 7 * 24 * 3_600_000;
/** Replacing a CA involves every node and client, so it needs more notice. */
const CA_WARN_BEFORE_MS = 30 * 24 * 3_600_000;
/** Allows for another director to take over the backup of a failed one and complete it. */
const BACKUP_GRACE_MS = 600_000;
/** Members exchange heartbeats several times a second. */
const PARTITIONED_MS = 5_000;
const GONE_MS = 60_000;
const SIMILAR_MAX = 10;
const NAMED_MAX = 3;
/** Consecutive missed probes. A single one may be random packet loss. */
const MISSED_MIN = 2;
/** Calls wait for the event loop, so such delays affect every client. */
const STARVED_MS = 200;
const STOPPED_MS = 1_000;
