export {
  DataDirLock,
  type DataDirLockOptions,
  type DataDirUser,
} from './data-dir-lock.js';
export type { DiskFile, Done, FileSystem, ReadableFile } from './files/file-system.js';
export { NodeFileSystem } from './files/node-file-system.js';
export type {
  EntryRange,
  GroupInspection,
  LogProblem,
  SegmentInspection,
  SnapshotInspection,
} from './inspection/inspect-group.js';
export { inspectLog, type LogInspection } from './inspection/inspect-log.js';
export { type GroupRepair, type RepairOptions, type RepairReport, repairLog } from './inspection/repair-log.js';
export { JsonRecord } from './json-record.js';
export type { ProcessName, ProcessTable } from './lock-holders.js';
export { DiskLogStore } from './log/disk-log-store.js';
export { JOURNAL, replayJournal } from './replay-journal.js';
export { DiskSnapshotStore } from './snapshots/disk-snapshot-store.js';
