/** The export `flotilla-rpc/certs`: issuing and reading certificates, and deny lists. */
export {
  addToDenyList,
  type CertificateInfo,
  DevelopmentCa,
  ensureNodeCertificate,
  type InitCertificatesOptions,
  type InitializedFile,
  initCertificates,
  type NodeCertificateFiles,
  type NodeCertificateOptions,
  readCertificate,
  readDenyList,
  removeFromDenyList,
} from '../certs/index.js';
