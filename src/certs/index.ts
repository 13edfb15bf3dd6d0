export { addToDenyList, readDenyList, removeFromDenyList } from './deny-list.js';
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
export { type CertificateInfo, readCertificate } from './read-certificate.js';
