/** The export `flotilla-rpc/admin`: cluster status, access rules, backups, recovery and log repair. */
export { type AccessRule, AccessRules, type DeniedCertificate, type KeyLimitUse, OPERATOR } from '../access/index.js';
export {
  type AdminOptions,
  type BackupStatus,
  type ClusterAdmin,
  type ClusterMember,
  type ClusterStatus,
  type DirectorAnswer,
  DirectorClient,
  type GroupMember,
  type GroupStatus,
  type MembershipChange,
  type MetadataStatus,
  type NodeAnswer,
  type QueueStatus,
  type WaitingGroup,
} from '../admin/index.js';
export { connectDirectors } from '../client/index.js';
export {
  type BackupHeader,
  type RecoveredGroup,
  type RecoveryOptions,
  type RecoveryReport,
  recoverCluster,
  restoreBackup,
  verifyBackup,
} from '../director/index.js';
export type { AuditEntry, LongPacketsStatus, NodeStats } from '../node/index.js';
export {
  type DataDirUser,
  type EntryRange,
  type GroupInspection,
  type GroupRepair,
  inspectLog,
  type LogInspection,
  type LogProblem,
  type RepairOptions,
  type RepairReport,
  repairLog,
  type SegmentInspection,
  type SnapshotInspection,
} from '../storage/disk/index.js';
