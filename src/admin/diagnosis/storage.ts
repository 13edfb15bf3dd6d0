import { formatDuration } from '../../base/index.js';
import type { Survey } from '../ask-directors.js';
import type { ClusterStatus } from '../cluster-service.js';
import type { Problem } from './problem.js';

export function fullDisks({ answering }: Survey): Problem[] {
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

export function fullMemories({ answering }: Survey): Problem[] {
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

/** All directors report the same backup state. */
export function oldBackups({ answering }: Survey, wallMs: number): Problem[] {
  const backups = answering.find(({ status }) => status.backups !== undefined)?.status.backups;
  if (backups === undefined) return [];
  const { last, failure, intervalMs } = backups;
  const age = last === undefined ? 'there is none yet' : `the last one is ${formatDuration(wallMs - last.atMs)} old`;
  // Only the last failure is kept, so the problem is dated to when the missing backup was due.
  const sinceMs = last && Math.min(last.atMs + intervalMs, failure?.atMs ?? wallMs);
  if (failure !== undefined) {
    const what = `the scheduled backup at director ${failure.director} has failed, and ${age}`;
    return [{ state: 'degraded', what, todo: failure.message, sinceMs }];
  }
  if (last === undefined || wallMs - last.atMs < 2 * intervalMs + BACKUP_GRACE_MS) return [];
  const todo = 'start a director with the `backup` options';
  return [{ state: 'degraded', what: `scheduled backups have stopped: ${age}`, todo, sinceMs }];
}

export const FREE_SPACE = 'free space on that disk (keep all log and snapshot files)';
const NEARLY_FULL = 0.85;
/** Scheduled backups leave twice as much free. */
const FREE_BYTES_MIN = 512 * 2 ** 20;
const FREE_SHARE_MIN = 0.025;
/** Allows for another director to take over the backup of a failed one and complete it. */
const BACKUP_GRACE_MS = 600_000;
