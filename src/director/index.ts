export { type BackupHeader, verifyBackup } from './backup/backup.js';
export { type Restorable, readRestorable } from './backup/restore-file.js';
export type { Peers } from './bootstrap/peers.js';
export {
  type RecoveredGroup,
  type RecoveryOptions,
  type RecoveryReport,
  recoverCluster,
} from './bootstrap/recovery.js';
export { directorDependencies } from './dependencies.js';
export { Director } from './director.js';
export { openStorage, restoreBackup, writeInitialBackup } from './open-storage.js';
export { checkOptions, type DirectorOptions } from './options.js';
export type { UserGroup } from './storage.js';
