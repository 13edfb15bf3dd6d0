import { keyOfText, type MetadataUser, prefixRange } from '../../metadata/index.js';
import type { EtcdContext } from '../context.js';
import { etcdError, etcdErrorOf } from '../errors.js';
import { type Method, type Methods, unary } from '../grpc/method.js';
import { GrpcError, STATUS } from '../grpc/status.js';
import * as pb from '../messages.js';
import type { Draft } from '../protobuf/schema.js';

/**
 * etcd's service Auth, as far as the access rules of the cluster have an equivalent: they can be read. Who a client is, its
 * certificate says, so there are no passwords, and rules are set with `flotilla access`.
 */
export function authMethods(context: EtcdContext): Methods<MetadataUser> {
  const rules = (user: MetadataUser) => {
    try {
      user.demand('administer');
    } catch (error) {
      throw etcdErrorOf(error);
    }
    return context.host.accessRules();
  };
  const header = () => context.header();
  return {
    '/etcdserverpb.Auth/AuthStatus': unary(pb.AuthStatusRequest, pb.AuthStatusResponse, () => ({ header: header() })),
    '/etcdserverpb.Auth/Authenticate': unary(pb.AuthenticateRequest, pb.AuthenticateResponse, () => {
      throw etcdError('authNotEnabled');
    }),
    '/etcdserverpb.Auth/UserList': unary(pb.AuthUserListRequest, pb.AuthUserListResponse, (_request, { user }) => ({
      header: header(),
      users: rules(user).map(({ who }) => who),
    })),
    '/etcdserverpb.Auth/UserGet': unary(pb.AuthUserGetRequest, pb.AuthUserGetResponse, ({ name }, { user }) => {
      if (!rules(user).some(({ who }) => who === name)) throw etcdError('userNotFound');
      return { header: header(), roles: [name] };
    }),
    '/etcdserverpb.Auth/RoleList': unary(pb.AuthRoleListRequest, pb.AuthRoleListResponse, (_request, { user }) => ({
      header: header(),
      roles: rules(user).map(({ who }) => who),
    })),
    '/etcdserverpb.Auth/RoleGet': unary(pb.AuthRoleGetRequest, pb.AuthRoleGetResponse, ({ role }, { user }) => {
      const rule = rules(user).find(({ who }) => who === role);
      if (rule === undefined) throw etcdError('roleNotFound');
      return { header: header(), perm: rule.rights.flatMap(permissionsOf) };
    }),
    ...Object.fromEntries(CHANGES.map((name) => [`/etcdserverpb.Auth/${name}`, REFUSED])),
  };
}

/** The permission of etcd for a right such as `read:shop/*`. Rights that are not about keys have none. */
function permissionsOf(right: string): Draft<typeof pb.Permission>[] {
  if (right === '*') return [{ permType: READ_WRITE, key: ZERO, range_end: ZERO }];
  const [, kind, target = '', star] = /^(read|write):(.*?)(\*?)$/s.exec(right) ?? [];
  if (kind === undefined) return [];
  const permType = kind === 'read' ? READ : WRITE;
  const key = Buffer.from(target);
  if (star === '') return [{ permType, key }];
  const { to = '\u0000' } = prefixRange(keyOfText(target));
  return [{ permType, key: key.length === 0 ? ZERO : key, range_end: Buffer.from(to, 'latin1') }];
}

const [READ, WRITE, READ_WRITE] = [0, 1, 2];
const ZERO = Buffer.from([0]);
const REFUSED: Method<MetadataUser> = unary({}, {}, () => {
  throw new GrpcError(
    STATUS.unimplemented,
    'flotilla: certificates say who a client is; set rules with `flotilla access`',
  );
});
const CHANGES = [
  'AuthEnable',
  'AuthDisable',
  'UserAdd',
  'UserDelete',
  'UserChangePassword',
  'UserGrantRole',
  'UserRevokeRole',
  'RoleAdd',
  'RoleDelete',
  'RoleGrantPermission',
  'RoleRevokePermission',
];
