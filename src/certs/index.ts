export {
  type CredentialTexts,
  chainProblem,
  expiredIssuerProblem,
  issuerExpiryOf,
  parseCredentials,
  type UsageProblems,
  usageProblems,
} from './credentials.js';
export { denyFileOf, readDenyList, resolveFingerprint, revokedIn } from './deny-file.js';
export {
  parseDenyList,
  parseFingerprint,
} from './deny-list.js';
export { DevelopmentCa } from './development-ca.js';
export { addToDenyList, removeFromDenyList } from './edit-deny-file.js';
export { certificatesIn } from './files.js';
export { allFingerprints, type Fingerprints, isListed, readFingerprints } from './fingerprints.js';
export {
  formatInitializedFile,
  type InitCertificatesOptions,
  type InitializedFile,
  initCertificates,
} from './init-certificates.js';
export {
  canProvideCertificate,
  ensureNodeCertificate,
  type NodeCertificateFiles,
  type NodeCertificateOptions,
  workerCertificateId,
} from './node-certificate.js';
export { PEM_ADVICE } from './pem.js';
export { type CertificateInfo, readCertificate } from './read-certificate.js';
