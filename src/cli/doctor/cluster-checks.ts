import type { NodeReport, Survey } from '../../admin/index.js';
import { type ClusterMember, problemsOf } from '../../admin/index.js';
import { formatDuration } from '../../base/index.js';
import { type Finding, ok, warning } from './finding.js';

/** Compares what the nodes of a cluster say with each other, and with the clock of this machine. */
export function checkCluster(
  survey: Survey,
  members: readonly ClusterMember[],
  wallMs: number,
  reports: readonly NodeReport[],
): Finding[] {
  const problems = problemsOf(survey, members, wallMs, reports).map(({ what, todo, state }): Finding => {
    return { check: 'cluster', state: state === 'down' ? 'failed' : 'warning', found: what, todo };
  });
  return [
    ...(problems.length === 0 ? [ok('cluster', 'nothing is wrong')] : problems),
    ...certificates(reports, wallMs),
    ...clocks(survey, wallMs),
    versions(members),
    ...segmentation(survey),
  ];
}

/** Those that end soon are among the problems. */
function certificates(reports: readonly NodeReport[], wallMs: number): Finding[] {
  const ends = reports.flatMap(({ member, activity: { certificateNotAfterMs: endMs } }) => {
    return endMs === undefined ? [] : [{ id: member.id, leftMs: endMs - wallMs }];
  });
  const [first] = ends.sort((a, b) => a.leftMs - b.leftMs);
  if (first === undefined || first.leftMs <= 0) return [];
  const found = `${ends.length} nodes have valid ones; that of ${first.id} ends first, in ${formatDuration(first.leftMs)}`;
  return [ok('certificates', found)];
}

/** Certificates and gossip compare times of different machines. */
function clocks({ answering }: Survey, wallMs: number): Finding[] {
  return answering.flatMap(({ status }) => {
    if (status.wallMs === undefined) return [];
    const offMs = Math.abs(status.wallMs - wallMs);
    const check = `clock of ${status.id}`;
    // The answer has travelled, and others were waited for.
    if (offMs < CLOCK_MS) return [ok(check, `within ${formatDuration(CLOCK_MS)} of this machine`)];
    return [warning(check, `${formatDuration(offMs)} away from this machine`, 'run an NTP client on both machines')];
  });
}

function versions(members: readonly ClusterMember[]): Finding {
  const found = [...new Set(members.map(({ version }) => version ?? 'before 0.2.0'))].sort();
  if (found.length <= 1) return ok('versions', `all nodes run ${found[0] ?? 'an unknown version'}`);
  return warning(
    'versions',
    `nodes run ${found.join(', ')}`,
    'finish the upgrade; `flotilla members` shows who runs what',
  );
}

/** Cutting datagrams in the kernel saves most of the processor time of large transfers. */
function segmentation({ answering }: Survey): Finding[] {
  return answering.flatMap(({ status: { id, segmentation: state } }) => {
    if (state === undefined) return [];
    const check = `segmentation offload of ${id}`;
    if (state === 'on') return [ok(check, 'on')];
    return [warning(check, state, 'transfers need more processor time; Linux 5.0 and newer can do it')];
  });
}

const CLOCK_MS = 10_000;
