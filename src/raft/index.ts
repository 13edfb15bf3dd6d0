export { type ClusterConfig, isMember, type RaftMember } from './core/membership/cluster-config.js';
export type { MemberChange } from './core/membership/conf-change.js';
export { failuresSurvived } from './core/membership/quorum.js';
export type { RaftStatus } from './core/status.js';
export type { GroupDurations, RaftGroupStatus } from './group/counters.js';
export type { GroupInbox, RaftNetwork } from './group/network.js';
export {
  bootstrapGroup,
  prepareToJoin,
  readMemberState,
  recoverGroup,
  type StoredMemberState,
} from './group/offline.js';
export type { RaftGroupOptions } from './group/options.js';
export { RaftGroup } from './group/raft-group.js';
export {
  ENTRY_HEAD_BYTES,
  entryBytes,
  type HardState,
  type LogEntry,
  type LogIndex,
  type MemberId,
  readEntries,
  type SnapshotMeta,
  type Term,
  writeEntry,
} from './log-entry.js';
export { type LogBatch, type LogStore, SPACE_LEVEL, type SpaceLevel, type StoredLog } from './log-store.js';
export type { PeerNetworkOptions } from './network/options.js';
export { PeerNetwork } from './network/peer-network.js';
export { RaftService } from './network/service.js';
export type { ChunkDeflate } from './network/snapshots/chunk-packer.js';
export { callOptionsFor, priorityFromHeaders, type WritePriority } from './priority-header.js';
export type {
  CommandSettle,
  Consistency,
  GroupId,
  LeadershipView,
  ProposeOptions,
  ReplicatedGroup,
} from './replicated-group.js';
export type { SnapshotDraft, SnapshotPart, SnapshotStore, StoredSnapshot } from './snapshot-store.js';
export type { RetryFilter, StateMachine } from './state-machine.js';
