export {
  type CredentialTexts,
  chainProblem,
  parseCredentials,
  type UsageProblems,
  usageProblems,
} from './credentials.js';
export {
  addToDenyList,
  DENY_LIST_FORMAT,
  parseDenyList,
  parseFingerprint,
  readDenyList,
  removeFromDenyList,
} from './deny-list.js';
export { DevelopmentCa } from './development-ca.js';
export {
  formatInitializedFile,
  type InitCertificatesOptions,
  type InitializedFile,
  initCertificates,
} from './init-certificates.js';
export {
  ensureNodeCertificate,
  type NodeCertificateFiles,
  type NodeCertificateOptions,
  workerCertificateId,
} from './node-certificate.js';
export { PEM_FORMAT } from './pem.js';
export { type CertificateInfo, readCertificate } from './read-certificate.js';
