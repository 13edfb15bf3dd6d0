/**
 * The messages of etcd's API, from `api/etcdserverpb/rpc.proto` and `api/mvccpb/kv.proto` of etcd
 * (https://github.com/etcd-io/etcd, Copyright The etcd Authors, licensed under the Apache License 2.0). A test compares
 * them with those files.
 */
import {
  bytes,
  enumeration,
  type Field,
  flag,
  int64,
  integer,
  key,
  type Message,
  message,
  repeated,
  type Schema,
  text,
} from './protobuf/schema.js';

export const ResponseHeader = {
  cluster_id: integer(1),
  member_id: integer(2),
  revision: integer(3),
  raft_term: integer(4),
} as const satisfies Schema;

export const KeyValue = {
  key: key(1),
  create_revision: integer(2),
  mod_revision: integer(3),
  version: integer(4),
  value: bytes(5),
  lease: int64(6),
} as const satisfies Schema;

const header = message(1, () => ResponseHeader);

// The service KV.

export const RangeRequest = {
  key: key(1),
  range_end: key(2),
  limit: integer(3),
  revision: integer(4),
  sort_order: enumeration(5, ['NONE', 'ASCEND', 'DESCEND']),
  sort_target: enumeration(6, ['KEY', 'VERSION', 'CREATE', 'MOD', 'VALUE']),
  serializable: flag(7),
  keys_only: flag(8),
  count_only: flag(9),
  min_mod_revision: integer(10),
  max_mod_revision: integer(11),
  min_create_revision: integer(12),
  max_create_revision: integer(13),
} as const satisfies Schema;

export const RangeResponse = {
  header,
  kvs: repeated(message(2, () => KeyValue)),
  more: flag(3),
  count: integer(4),
} as const satisfies Schema;

export const PutRequest = {
  key: key(1),
  value: bytes(2),
  lease: int64(3),
  prev_kv: flag(4),
  ignore_value: flag(5),
  ignore_lease: flag(6),
} as const satisfies Schema;

export const PutResponse = {
  header,
  prev_kv: message(2, () => KeyValue),
} as const satisfies Schema;

export const DeleteRangeRequest = {
  key: key(1),
  range_end: key(2),
  prev_kv: flag(3),
} as const satisfies Schema;

export const DeleteRangeResponse = {
  header,
  deleted: integer(2),
  prev_kvs: repeated(message(3, () => KeyValue)),
} as const satisfies Schema;

export const Compare = {
  result: enumeration(1, ['EQUAL', 'GREATER', 'LESS', 'NOT_EQUAL']),
  target: enumeration(2, ['VERSION', 'CREATE', 'MOD', 'VALUE', 'LEASE']),
  key: key(3),
  version: integer(4),
  create_revision: integer(5),
  mod_revision: integer(6),
  value: bytes(7),
  lease: int64(8),
  range_end: key(64),
} as const satisfies Schema;

/** The messages of transactions contain each other, so their types cannot be inferred. */
type Nested<S> = Field<'message', false, () => S>;

type RequestOpFields = {
  readonly request_range: Nested<typeof RangeRequest>;
  readonly request_put: Nested<typeof PutRequest>;
  readonly request_delete_range: Nested<typeof DeleteRangeRequest>;
  readonly request_txn: Nested<TxnRequestFields>;
};

type TxnRequestFields = {
  readonly compare: Field<'message', true, () => typeof Compare>;
  readonly success: Field<'message', true, () => RequestOpFields>;
  readonly failure: Field<'message', true, () => RequestOpFields>;
};

type ResponseOpFields = {
  readonly response_range: Nested<typeof RangeResponse>;
  readonly response_put: Nested<typeof PutResponse>;
  readonly response_delete_range: Nested<typeof DeleteRangeResponse>;
  readonly response_txn: Nested<TxnResponseFields>;
};

type TxnResponseFields = {
  readonly header: Nested<typeof ResponseHeader>;
  readonly succeeded: ReturnType<typeof flag>;
  readonly responses: Field<'message', true, () => ResponseOpFields>;
};

export const RequestOp: RequestOpFields = {
  request_range: message(1, () => RangeRequest),
  request_put: message(2, () => PutRequest),
  request_delete_range: message(3, () => DeleteRangeRequest),
  request_txn: message(4, () => TxnRequest),
};

export const TxnRequest: TxnRequestFields = {
  compare: repeated(message(1, () => Compare)),
  success: repeated(message(2, () => RequestOp)),
  failure: repeated(message(3, () => RequestOp)),
};

export const ResponseOp: ResponseOpFields = {
  response_range: message(1, () => RangeResponse),
  response_put: message(2, () => PutResponse),
  response_delete_range: message(3, () => DeleteRangeResponse),
  response_txn: message(4, () => TxnResponse),
};

export const TxnResponse: TxnResponseFields = {
  header,
  succeeded: flag(2),
  responses: repeated(message(3, () => ResponseOp)),
};

export const CompactionRequest = { revision: integer(1), physical: flag(2) } as const satisfies Schema;
export const CompactionResponse = { header } as const satisfies Schema;

export type RangeRequestMessage = Message<typeof RangeRequest>;
export type PutRequestMessage = Message<typeof PutRequest>;
export type DeleteRangeRequestMessage = Message<typeof DeleteRangeRequest>;
export type CompareMessage = Message<typeof Compare>;
export type RequestOpMessage = Message<typeof RequestOp>;
export type TxnRequestMessage = Message<typeof TxnRequest>;

// The service Watch.

export const Event = {
  type: enumeration(1, ['PUT', 'DELETE']),
  kv: message(2, () => KeyValue),
  prev_kv: message(3, () => KeyValue),
} as const satisfies Schema;

export const WatchCreateRequest = {
  key: key(1),
  range_end: key(2),
  start_revision: integer(3),
  progress_notify: flag(4),
  filters: repeated(enumeration(5, ['NOPUT', 'NODELETE'])),
  prev_kv: flag(6),
  watch_id: integer(7),
  fragment: flag(8),
} as const satisfies Schema;

export const WatchCancelRequest = { watch_id: integer(1) } as const satisfies Schema;
export const WatchProgressRequest = {} as const satisfies Schema;

export const WatchRequest = {
  create_request: message(1, () => WatchCreateRequest),
  cancel_request: message(2, () => WatchCancelRequest),
  progress_request: message(3, () => WatchProgressRequest),
} as const satisfies Schema;

export const WatchResponse = {
  header,
  watch_id: integer(2),
  created: flag(3),
  canceled: flag(4),
  compact_revision: integer(5),
  cancel_reason: text(6),
  fragment: flag(7),
  events: repeated(message(11, () => Event)),
} as const satisfies Schema;

export type WatchCreateMessage = Message<typeof WatchCreateRequest>;

// The service Lease.

export const LeaseGrantRequest = { TTL: integer(1), ID: int64(2) } as const satisfies Schema;
export const LeaseGrantResponse = { header, ID: int64(2), TTL: integer(3), error: text(4) } as const satisfies Schema;
export const LeaseRevokeRequest = { ID: int64(1) } as const satisfies Schema;
export const LeaseRevokeResponse = { header } as const satisfies Schema;
export const LeaseKeepAliveRequest = { ID: int64(1) } as const satisfies Schema;
export const LeaseKeepAliveResponse = { header, ID: int64(2), TTL: integer(3) } as const satisfies Schema;
export const LeaseTimeToLiveRequest = { ID: int64(1), keys: flag(2) } as const satisfies Schema;

export const LeaseTimeToLiveResponse = {
  header,
  ID: int64(2),
  TTL: integer(3),
  grantedTTL: integer(4),
  keys: repeated(key(5)),
} as const satisfies Schema;

export const LeaseLeasesRequest = {} as const satisfies Schema;
export const LeaseStatus = { ID: int64(1) } as const satisfies Schema;
export const LeaseLeasesResponse = {
  header,
  leases: repeated(message(2, () => LeaseStatus)),
} as const satisfies Schema;

// The service Cluster.

export const Member = {
  ID: integer(1),
  name: text(2),
  peerURLs: repeated(text(3)),
  clientURLs: repeated(text(4)),
  isLearner: flag(5),
} as const satisfies Schema;

const members = repeated(message(2, () => Member));

export const MemberAddRequest = { peerURLs: repeated(text(1)), isLearner: flag(2) } as const satisfies Schema;

export const MemberAddResponse = {
  header,
  member: message(2, () => Member),
  members: repeated(message(3, () => Member)),
} as const satisfies Schema;

export const MemberRemoveRequest = { ID: integer(1) } as const satisfies Schema;
export const MemberRemoveResponse = { header, members } as const satisfies Schema;
export const MemberUpdateRequest = { ID: integer(1), peerURLs: repeated(text(2)) } as const satisfies Schema;
export const MemberUpdateResponse = { header, members } as const satisfies Schema;
export const MemberListRequest = { linearizable: flag(1) } as const satisfies Schema;
export const MemberListResponse = { header, members } as const satisfies Schema;
export const MemberPromoteRequest = { ID: integer(1) } as const satisfies Schema;
export const MemberPromoteResponse = { header, members } as const satisfies Schema;

// The service Maintenance.

const ALARMS = ['NONE', 'NOSPACE', 'CORRUPT'] as const;

export const AlarmRequest = {
  action: enumeration(1, ['GET', 'ACTIVATE', 'DEACTIVATE']),
  memberID: integer(2),
  alarm: enumeration(3, ALARMS),
} as const satisfies Schema;

export const AlarmMember = { memberID: integer(1), alarm: enumeration(2, ALARMS) } as const satisfies Schema;
export const AlarmResponse = { header, alarms: repeated(message(2, () => AlarmMember)) } as const satisfies Schema;
export const StatusRequest = {} as const satisfies Schema;
export const DowngradeInfo = { enabled: flag(1), targetVersion: text(2) } as const satisfies Schema;

export const StatusResponse = {
  header,
  version: text(2),
  dbSize: integer(3),
  leader: integer(4),
  raftIndex: integer(5),
  raftTerm: integer(6),
  raftAppliedIndex: integer(7),
  errors: repeated(text(8)),
  dbSizeInUse: integer(9),
  isLearner: flag(10),
  storageVersion: text(11),
  dbSizeQuota: integer(12),
  downgradeInfo: message(13, () => DowngradeInfo),
} as const satisfies Schema;

export const DefragmentRequest = {} as const satisfies Schema;
export const DefragmentResponse = { header } as const satisfies Schema;
export const HashRequest = {} as const satisfies Schema;
export const HashResponse = { header, hash: integer(2) } as const satisfies Schema;
export const HashKVRequest = { revision: integer(1) } as const satisfies Schema;

export const HashKVResponse = {
  header,
  hash: integer(2),
  compact_revision: integer(3),
  hash_revision: integer(4),
} as const satisfies Schema;

export const SnapshotRequest = {} as const satisfies Schema;

export const SnapshotResponse = {
  header,
  remaining_bytes: integer(2),
  blob: bytes(3),
  version: text(4),
} as const satisfies Schema;

export const MoveLeaderRequest = { targetID: integer(1) } as const satisfies Schema;
export const MoveLeaderResponse = { header } as const satisfies Schema;

export const DowngradeRequest = {
  action: enumeration(1, ['VALIDATE', 'ENABLE', 'CANCEL']),
  version: text(2),
} as const satisfies Schema;

export const DowngradeResponse = { header, version: text(2) } as const satisfies Schema;

// The service Auth.

/** From `auth.proto`. */
export const Permission = {
  permType: enumeration(1, ['READ', 'WRITE', 'READWRITE']),
  key: key(2),
  range_end: key(3),
} as const satisfies Schema;
export const UserAddOptions = { no_password: flag(1) } as const satisfies Schema;

export const AuthStatusRequest = {} as const satisfies Schema;
export const AuthStatusResponse = { header, enabled: flag(2), authRevision: integer(3) } as const satisfies Schema;
export const AuthenticateRequest = { name: text(1), password: text(2) } as const satisfies Schema;
export const AuthenticateResponse = { header, token: text(2) } as const satisfies Schema;
export const AuthUserListRequest = {} as const satisfies Schema;
export const AuthUserListResponse = { header, users: repeated(text(2)) } as const satisfies Schema;
export const AuthUserGetRequest = { name: text(1) } as const satisfies Schema;
export const AuthUserGetResponse = { header, roles: repeated(text(2)) } as const satisfies Schema;
export const AuthRoleListRequest = {} as const satisfies Schema;
export const AuthRoleListResponse = { header, roles: repeated(text(2)) } as const satisfies Schema;
export const AuthRoleGetRequest = { role: text(1) } as const satisfies Schema;

export const AuthRoleGetResponse = {
  header,
  perm: repeated(message(2, () => Permission)),
} as const satisfies Schema;

export const AuthEnableRequest = {} as const satisfies Schema;
export const AuthDisableRequest = {} as const satisfies Schema;
export const AuthUserAddRequest = {
  name: text(1),
  password: text(2),
  options: message(3, () => UserAddOptions),
  hashedPassword: text(4),
} as const satisfies Schema;
export const AuthUserDeleteRequest = { name: text(1) } as const satisfies Schema;
export const AuthUserChangePasswordRequest = {
  name: text(1),
  password: text(2),
  hashedPassword: text(3),
} as const satisfies Schema;
export const AuthUserGrantRoleRequest = { user: text(1), role: text(2) } as const satisfies Schema;
export const AuthUserRevokeRoleRequest = { name: text(1), role: text(2) } as const satisfies Schema;
export const AuthRoleAddRequest = { name: text(1) } as const satisfies Schema;
export const AuthRoleDeleteRequest = { role: text(1) } as const satisfies Schema;
export const AuthRoleGrantPermissionRequest = {
  name: text(1),
  perm: message(2, () => Permission),
} as const satisfies Schema;
export const AuthRoleRevokePermissionRequest = {
  role: text(1),
  key: key(2),
  range_end: key(3),
} as const satisfies Schema;
export const AuthEnableResponse = { header } as const satisfies Schema;

// The services Lock and Election.

/** From `v3lock.proto`. */
export const LockRequest = { name: key(1), lease: int64(2) } as const satisfies Schema;
export const LockResponse = { header, key: key(2) } as const satisfies Schema;
export const UnlockRequest = { key: key(1) } as const satisfies Schema;
export const UnlockResponse = { header } as const satisfies Schema;

/** From `v3election.proto`. */
export const LeaderKey = { name: key(1), key: key(2), rev: integer(3), lease: int64(4) } as const satisfies Schema;
const leader = message(1, () => LeaderKey);
export const CampaignRequest = { name: key(1), lease: int64(2), value: bytes(3) } as const satisfies Schema;
export const CampaignResponse = { header, leader: message(2, () => LeaderKey) } as const satisfies Schema;
export const LeaderRequest = { name: key(1) } as const satisfies Schema;
export const LeaderResponse = { header, kv: message(2, () => KeyValue) } as const satisfies Schema;
export const ResignRequest = { leader } as const satisfies Schema;
export const ResignResponse = { header } as const satisfies Schema;
export const ProclaimRequest = { leader, value: bytes(2) } as const satisfies Schema;
export const ProclaimResponse = { header } as const satisfies Schema;

export type LeaderKeyMessage = Message<typeof LeaderKey>;
