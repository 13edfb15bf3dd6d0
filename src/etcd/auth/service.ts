import { ADMINISTER, ETCD_ROOT, type EtcdAccounts, type EtcdUser, etcdUserId } from '../../access/index.js';
import type { MetadataUser } from '../../metadata/index.js';
import type { EtcdContext } from '../context.js';
import { etcdError, etcdErrorOf } from '../errors.js';
import { type GrpcCall, type GrpcMethods, unary } from '../grpc/method.js';
import { GrpcError, STATUS, TOO_MANY } from '../grpc/status.js';
import * as pb from '../messages.js';
import type { Draft, Message, Schema } from '../protobuf/schema.js';
import { AccountWriter } from './account-writer.js';
import { type Callers, EtcdCaller } from './callers.js';
import * as changes from './changes.js';
import { type HashRequester, isBcryptHash, Passwords } from './passwords.js';
import { isCurrent, type Login } from './tokens.js';

type AuthCall = GrpcCall<MetadataUser>;
type ChangePlanner = (accounts: EtcdAccounts) => changes.Changes;
type HeaderOnly = Draft<typeof pb.AuthEnableResponse>;

/**
 * etcd's Auth service. Managing users and roles needs the permission `administer`, also while authentication is disabled:
 * otherwise any client could make itself root.
 */
export function authMethods(context: EtcdContext, callers: Callers): GrpcMethods<MetadataUser> {
  const auth = new AuthService(context, callers);
  const header = () => context.header();
  const methods: GrpcMethods<MetadataUser> = {
    Authenticate: unary(pb.AuthenticateRequest, pb.AuthenticateResponse, async ({ name, password }, call) => {
      const token = await auth.authenticate(name, password, call);
      return { header: header(), token };
    }),
    AuthStatus: unary(pb.AuthStatusRequest, pb.AuthStatusResponse, async (_request, call) => {
      const { isEnabled, revision } = await auth.read(call, () => true);
      return { header: header(), enabled: isEnabled, authRevision: revision };
    }),
    UserList: unary(pb.AuthUserListRequest, pb.AuthUserListResponse, async (_request, call) => {
      const { users } = await auth.read(call, () => false);
      return { header: header(), users: [...users.keys()] };
    }),
    RoleList: unary(pb.AuthRoleListRequest, pb.AuthRoleListResponse, async (_request, call) => {
      const { roles } = await auth.read(call, () => false);
      return { header: header(), roles: [...roles.keys()] };
    }),
    UserGet: unary(pb.AuthUserGetRequest, pb.AuthUserGetResponse, async ({ name }, call) => {
      const accounts = await auth.read(call, () => call.user.id === etcdUserId(name));
      return { header: header(), roles: changes.userOf(accounts, name).roles };
    }),
    RoleGet: unary(pb.AuthRoleGetRequest, pb.AuthRoleGetResponse, async ({ role }, call) => {
      const accounts = await auth.read(call, ({ users }) =>
        [...users].some(([name, { roles }]) => roles.includes(role) && call.user.id === etcdUserId(name)),
      );
      const { permissions } = changes.roleOf(accounts, role);
      return { header: header(), perm: role === ETCD_ROOT ? [ROOT_PERMISSION] : permissions };
    }),
    ...changeMethods(auth),
  };
  return Object.fromEntries(Object.entries(methods).map(([name, method]) => [`/${SERVICE}/${name}`, method]));
}

function changeMethods(auth: AuthService): GrpcMethods<MetadataUser> {
  const change = <Request extends Schema>(
    name: string,
    request: Request,
    planOf: (request: Message<Request>, call: AuthCall) => ChangePlanner | Promise<ChangePlanner>,
  ): GrpcMethods<MetadataUser> => ({
    // All these responses have only the header.
    [name]: unary(request, pb.AuthEnableResponse, (input, call: AuthCall) =>
      auth.change(name, input, call, () => planOf(input, call)),
    ),
  });
  return {
    ...change('AuthEnable', pb.AuthEnableRequest, () => auth.enabling()),
    ...change('AuthDisable', pb.AuthDisableRequest, () => changes.disable),
    ...change('UserAdd', pb.AuthUserAddRequest, async ({ name, password, options }, call) => {
      const hash = options?.no_password === true ? undefined : await auth.hash(password, call);
      return (accounts) => changes.addUser(accounts, name, hash);
    }),
    ...change('UserChangePassword', pb.AuthUserChangePasswordRequest, async (request, call) => {
      const { name, password, hashedPassword } = request;
      const hash =
        hashedPassword === '' && password !== '' ? await auth.hash(password, call) : givenHash(hashedPassword);
      return (accounts) => changes.changePassword(accounts, name, hash);
    }),
    ...change('UserDelete', pb.AuthUserDeleteRequest, (r) => (all) => changes.deleteUser(all, r.name)),
    ...change('UserGrantRole', pb.AuthUserGrantRoleRequest, (r) => (all) => changes.grantRole(all, r.user, r.role)),
    ...change('UserRevokeRole', pb.AuthUserRevokeRoleRequest, (r) => (all) => changes.revokeRole(all, r.name, r.role)),
    ...change('RoleAdd', pb.AuthRoleAddRequest, (r) => (all) => changes.addRole(all, r.name)),
    ...change('RoleDelete', pb.AuthRoleDeleteRequest, (r) => (all) => changes.deleteRole(all, r.role)),
    ...change(
      'RoleGrantPermission',
      pb.AuthRoleGrantPermissionRequest,
      (r) => (all) => changes.grantPermission(all, r.name, r.perm),
    ),
    ...change(
      'RoleRevokePermission',
      pb.AuthRoleRevokePermissionRequest,
      (r) => (all) => changes.revokePermission(all, r.role, r.key, r.range_end),
    ),
  };
}

class AuthService {
  private readonly context: EtcdContext;
  private readonly callers: Callers;
  private readonly writer: AccountWriter;
  private readonly passwords = new Passwords();

  constructor(context: EtcdContext, callers: Callers) {
    this.context = context;
    this.callers = callers;
    this.writer = new AccountWriter(context);
  }

  /** Returns a token. @throws GrpcError */
  async authenticate(name: string, password: string, call: AuthCall): Promise<string> {
    const { accounts } = this.context.host;
    for (;;) {
      await this.context.barrier(call.timeoutMs);
      const { isEnabled, enabledAt, users } = accounts();
      if (!isEnabled) throw etcdError('authNotEnabled');
      const user = users.get(name);
      const login = { name, password: user?.password ?? '', enabledAt };
      if (!(await this.matches(login, password, call))) {
        throw this.failedLogin(name, user, call);
      }
      if (isBcryptHash(login.password)) {
        const [old, hash] = [{ ...login }, await this.hash(password, call)];
        await this.writer.change(
          (all) => (isCurrent(old, all) ? changes.changePassword(all, name, hash) : []),
          call.timeoutMs,
        );
        login.password = hash;
      }
      // The password may have been changed while it was checked.
      if (isCurrent(login, accounts())) return await this.callers.tokens.issue(login, call.timeoutMs);
    }
  }

  /** Logs a full queue, because the error that gRPC clients get does not name it. */
  private async matches(login: Omit<Login, 'usedMs'>, password: string, call: AuthCall): Promise<boolean> {
    try {
      return await this.passwords.matches(password, login.password, requesterOf(call));
    } catch (error) {
      if (error === TOO_MANY) this.callers.reject(call.user, 'too many of its logins are waiting');
      throw error;
    }
  }

  /** Logs the cause, and returns the error for the client. */
  private failedLogin(name: string, user: EtcdUser | undefined, call: AuthCall): GrpcError {
    const log = (why: string): void =>
      this.callers.reject(call.user, `the login as ${JSON.stringify(name.slice(0, NAME_CHARS))} failed: ${why}`);
    if (user !== undefined && user.password === undefined) {
      log('the user has no password');
      return NO_PASSWORD;
    }
    log(user === undefined ? 'no such user' : 'wrong password');
    return etcdError('authFailed');
  }

  /** Returns the latest accounts to administrators, and to others if `isOwn` returns true. @throws GrpcError; RpcError `FORBIDDEN` */
  async read(call: AuthCall, isOwn: (accounts: EtcdAccounts) => boolean): Promise<EtcdAccounts> {
    await this.context.barrier(call.timeoutMs);
    const accounts = this.context.host.accounts();
    if (!isOwn(accounts)) call.user.demand(ADMINISTER);
    return accounts;
  }

  /** Changes the accounts for an administrator, and writes that into the audit log. @throws GrpcError */
  async change(
    method: string,
    input: object,
    call: AuthCall,
    planOf: () => ChangePlanner | Promise<ChangePlanner>,
  ): Promise<HeaderOnly> {
    const { password: _, hashedPassword: __, ...shown } = input as Record<string, unknown>;
    // Disabling authentication changes who the caller is.
    const caller = call.user instanceof EtcdCaller ? call.user.pinned() : call.user;
    const note = (result: string): void =>
      this.context.audit.recordAction(caller, `${SERVICE}/${method}`, shown, result);
    call.user.demand(ADMINISTER);
    try {
      const plan = await planOf();
      await this.writer.change((accounts) => {
        call.user.demand(ADMINISTER);
        return plan(accounts);
      }, call.timeoutMs);
    } catch (thrown) {
      const error = etcdErrorOf(thrown);
      if (error.status !== STATUS.permissionDenied) note(error.message);
      throw error;
    }
    note('ok');
    return { header: this.context.header() };
  }

  /** An older director would keep serving clients without credentials. @throws GrpcError */
  enabling(): ChangePlanner {
    if (this.context.host.store.machine.level >= AUTH_LEVEL) return changes.enable;
    const message = 'flotilla: a director of the cluster is too old to enforce authentication; upgrade all of them';
    throw new GrpcError(STATUS.failedPrecondition, message);
  }

  hash(password: string, call: AuthCall): Promise<string> {
    return this.passwords.hash(password, requesterOf(call));
  }
}

function requesterOf({ user, signal }: AuthCall): HashRequester {
  return { name: user instanceof EtcdCaller ? `${user.id} ${user.remote.host}` : user.id, signal };
}

/** A bcrypt hash in base64. As in etcd, none at all means that no password matches. @throws GrpcError */
function givenHash(encoded: string): string {
  const hash = Buffer.from(encoded, 'base64').toString();
  if (encoded === '' || isBcryptHash(hash)) return hash;
  throw new GrpcError(
    STATUS.invalidArgument,
    'flotilla: hashedPassword is not a bcrypt hash of a cost up to 16 in base64',
  );
}

const SERVICE = 'etcdserverpb.Auth';
/** The feature level of the first release that knows users and roles. */
const AUTH_LEVEL = 5;
const ROOT_PERMISSION = { permType: 2, key: '', range_end: '\0' };
const NAME_CHARS = 64;
const NO_PASSWORD = new GrpcError(
  STATUS.unknown,
  'auth: authentication failed, password was given for no password user',
);
