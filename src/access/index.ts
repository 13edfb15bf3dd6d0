export { AccessControl, type AccessState } from './access-control.js';
export { checkRule, checkSpelling } from './check-rule.js';
export {
  decodeEtcdAccount,
  ETCD_ACCOUNT_KEYS,
  ETCD_ROOT,
  type EtcdAccountRecord,
  type EtcdAccounts,
  type EtcdPermission,
  type EtcdRole,
  type EtcdUser,
  etcdAccountKey,
  etcdAccountsOf,
  etcdUserId,
  withEtcdAccounts,
} from './etcd-accounts.js';
export { AccessFollower } from './follower.js';
export {
  type AccessRule,
  AccessRules,
  ADMINISTER,
  CLIENT_PERMISSIONS,
  covers,
  ETCD_USERS,
  installedRules,
  isEtcdWho,
  OPERATOR,
} from './rules.js';
export {
  ACCESS_HEARTBEAT_MS,
  AccessService,
  type DeniedCertificate,
  type KeyLimitUse,
} from './service.js';
