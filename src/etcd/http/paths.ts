/** What a request asks for. Its URL is read only here, so that the guards and the handlers agree. */
export interface HttpRoute {
  /** Without the query, and with `/v3/` for the older `/v3beta/`. */
  readonly path: string;
  readonly query: URLSearchParams;
  /** The method of the JSON gateway, such as `/etcdserverpb.KV/Put`. */
  readonly call: string | undefined;
  /** The rest of `/kv/KEY`, still percent-encoded. */
  readonly key: string | undefined;
}

export function routeOf(url: string): HttpRoute {
  const [, given = '', query = ''] = /^([^?]*)(.*)$/s.exec(url) ?? [];
  const path = given.replace(/^\/v3beta\//, '/v3/');
  return {
    path,
    query: new URLSearchParams(query),
    call: Object.hasOwn(JSON_PATHS, path) ? JSON_PATHS[path] : undefined,
    key: path.startsWith(KEYS) ? path.slice(KEYS.length) : undefined,
  };
}

export const KEYS = '/kv/';

/** The paths of etcd's JSON gateway, and the methods that they call. */
export const JSON_PATHS: Readonly<Record<string, string>> = {
  ...service('/v3/kv/', 'etcdserverpb.KV', {
    range: 'Range',
    put: 'Put',
    deleterange: 'DeleteRange',
    txn: 'Txn',
    compaction: 'Compact',
  }),
  '/v3/watch': '/etcdserverpb.Watch/Watch',
  ...service('/v3/lease/', 'etcdserverpb.Lease', {
    grant: 'LeaseGrant',
    revoke: 'LeaseRevoke',
    keepalive: 'LeaseKeepAlive',
    timetolive: 'LeaseTimeToLive',
    leases: 'LeaseLeases',
  }),
  ...service('/v3/kv/lease/', 'etcdserverpb.Lease', {
    revoke: 'LeaseRevoke',
    timetolive: 'LeaseTimeToLive',
    leases: 'LeaseLeases',
  }),
  ...service('/v3/cluster/member/', 'etcdserverpb.Cluster', {
    add: 'MemberAdd',
    remove: 'MemberRemove',
    update: 'MemberUpdate',
    list: 'MemberList',
    promote: 'MemberPromote',
  }),
  ...service('/v3/maintenance/', 'etcdserverpb.Maintenance', {
    alarm: 'Alarm',
    status: 'Status',
    defragment: 'Defragment',
    hash: 'Hash',
    hashkv: 'HashKV',
    snapshot: 'Snapshot',
    'transfer-leadership': 'MoveLeader',
    downgrade: 'Downgrade',
  }),
  ...service('/v3/auth/', 'etcdserverpb.Auth', {
    enable: 'AuthEnable',
    disable: 'AuthDisable',
    status: 'AuthStatus',
    authenticate: 'Authenticate',
  }),
  ...service('/v3/auth/user/', 'etcdserverpb.Auth', {
    add: 'UserAdd',
    get: 'UserGet',
    list: 'UserList',
    delete: 'UserDelete',
    changepw: 'UserChangePassword',
    grant: 'UserGrantRole',
    revoke: 'UserRevokeRole',
  }),
  ...service('/v3/auth/role/', 'etcdserverpb.Auth', {
    add: 'RoleAdd',
    get: 'RoleGet',
    list: 'RoleList',
    delete: 'RoleDelete',
    grant: 'RoleGrantPermission',
    revoke: 'RoleRevokePermission',
  }),
  ...service('/v3/lock/', 'v3lockpb.Lock', { lock: 'Lock', unlock: 'Unlock' }),
  ...service('/v3/election/', 'v3electionpb.Election', {
    campaign: 'Campaign',
    proclaim: 'Proclaim',
    leader: 'Leader',
    observe: 'Observe',
    resign: 'Resign',
  }),
};

function service(folder: string, name: string, methods: Readonly<Record<string, string>>): Record<string, string> {
  return Object.fromEntries(Object.entries(methods).map(([path, method]) => [folder + path, `/${name}/${method}`]));
}
