export { AccessControl, type AccessState } from './access-control.js';
export { AccessFollower } from './follower.js';
export {
  type AccessRule,
  AccessRules,
  ADMINISTER,
  CLIENT_RIGHTS,
  checkRule,
  checkSpelling,
  covers,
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
