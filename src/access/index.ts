export { AccessControl, type AccessState } from './access-control.js';
export { AccessFollower, type AccessFollowerDependencies } from './follower.js';
export { ADMINISTER, covers } from './rights.js';
export {
  type AccessRule,
  AccessRules,
  CLIENT_RIGHTS,
  checkRule,
  type Holder,
  installedRules,
  OPERATOR,
} from './rules.js';
export {
  ACCESS_HEARTBEAT_MS,
  AccessService,
  type DeniedCertificate,
  decodeAccessState,
  type KeyLimitUse,
} from './service.js';
