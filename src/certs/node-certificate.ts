import type { KeyObject, X509Certificate } from 'node:crypto';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { FlotillaError, identityUri, type NodeRole } from '../base/index.js';
import { chainProblem, expiredIssuerProblem, issuerExpiryOf, parseCredentials } from './credentials.js';
import { denyFileOf, revokedIn } from './deny-file.js';
import { caFiles, certifiableId, DAY_MS, DevelopmentCa, newKeyPem } from './development-ca.js';
import { readIfPresent, readRequired } from './files.js';
import { isListed, readFingerprints } from './fingerprints.js';
import { parseKey } from './pem.js';
import { describeCertificate, readCertificate } from './read-certificate.js';
import { CERTIFICATE_MODE, KEY_MODE, replaceFile, writeOnce } from './write-files.js';

/** The files that a node needs for TLS. They can be passed to the transport as `TlsOptions`. */
export interface NodeCertificateFiles {
  readonly caFile: string;
  readonly certFile: string;
  readonly keyFile: string;
  /** The deny list. It need not exist, and may be created while the node runs. */
  readonly denyFile: string;
}

export interface NodeCertificateOptions {
  readonly dir: string;
  readonly role: NodeRole;
  readonly id: string;
  /** DNS names and IP addresses, if the certificate has to be issued. */
  readonly hosts?: readonly string[];
  /** Organizations (O), which access rules can name, if the certificate has to be issued. */
  readonly organizations?: readonly string[];
  /** Validity in days, if the certificate has to be issued. Default 365. */
  readonly days?: number;
}

/**
 * Finds the certificate of a starting node. If `DIR/ca.key` exists, it issues a missing `DIR/<id>.crt` and renews one
 * that expires within 30 days. Several processes may call this concurrently.
 *
 * @throws FlotillaError `CERT_MISSING` when there is neither a certificate nor an authority to issue it; `CERT_INVALID`
 *   when the certificate belongs to another node, has expired, was signed by another authority or does not match its
 *   key; `ID_INVALID`, `FILE_UNUSABLE`
 */
export async function ensureNodeCertificate(options: NodeCertificateOptions): Promise<NodeCertificateFiles> {
  const { dir, role } = options;
  const files = nodeFiles(dir, certifiableId(options.id));
  // Check only for existence. A node that runs as another user may be unable to read `ca.key`, and needs only its own
  // files.
  const issuing = existsSync(caFiles(dir).keyFile);
  if (readIfPresent(files.certFile) === undefined) {
    if (!issuing) throw missingError(files.certFile, dir, role, options.id);
    await issueOnce(DevelopmentCa.load(dir), files, options);
  }
  const certificate = checkNodeCertificate(files, role, options.id, { expired: issuing });
  if (issuing && isNearExpiry(certificate)) {
    const hosts = options.hosts ?? hostsOf(certificate, role);
    await renewIfPossible(certificate, files, { ...options, hosts });
  }
  return files;
}

/** Whether the directory has the certificate of node `id`, or an authority that can issue it. */
export function canProvideCertificate(dir: string, id: string): boolean {
  return existsSync(nodeFiles(dir, id).certFile) || existsSync(caFiles(dir).keyFile);
}

/**
 * Renews a certificate if the authority in the directory issued it and can be read. Otherwise the old one is used while
 * it is valid.
 */
async function renewIfPossible(
  certificate: X509Certificate,
  files: NodeCertificateFiles,
  options: NodeCertificateOptions,
): Promise<void> {
  const expired = Date.parse(certificate.validTo) <= Date.now();
  try {
    const ca = DevelopmentCa.load(options.dir);
    if (ca.issued(certificate) && !isRevoked(certificate, revokedIn(options.dir)))
      await renew(ca, certificate, files, options);
    else if (expired) throw expiredError(files.certFile, certificate);
  } catch (error) {
    if (expired) throw error;
  }
}

/** The paths of the files for node `id`. */
export function nodeFiles(dir: string, id: string): NodeCertificateFiles {
  return {
    caFile: caFiles(dir).certFile,
    certFile: join(dir, `${id}.crt`),
    keyFile: join(dir, `${id}.key`),
    denyFile: denyFileOf(dir),
  };
}

/**
 * Issues a certificate unless it exists. If several processes do this concurrently, the first key file wins, and then
 * the first certificate for that key, so the two always match. Returns whether this call wrote the certificate.
 */
export async function issueOnce(
  ca: DevelopmentCa,
  files: NodeCertificateFiles,
  options: NodeCertificateOptions,
): Promise<boolean> {
  if (readIfPresent(files.certFile) !== undefined) return false;
  writeOnce(files.keyFile, newKeyPem(), KEY_MODE);
  const { certPem } = await ca.issue({ ...options, key: readKey(files.keyFile) });
  return writeOnce(files.certFile, certPem, CERTIFICATE_MODE);
}

/** Issues a new certificate for the same key and organizations, so a concurrent reader always finds a matching pair. */
export async function renew(
  ca: DevelopmentCa,
  renews: X509Certificate,
  files: NodeCertificateFiles,
  options: NodeCertificateOptions,
): Promise<void> {
  const { organizations } = describeCertificate(renews);
  const { certPem } = await ca.issue({ ...options, organizations, renews, key: readKey(files.keyFile) });
  replaceFile(files.certFile, certPem, CERTIFICATE_MODE);
}

/**
 * Issues a new key and certificate. A node that reads the files between the two writes finds a mismatched pair, and
 * retries later.
 */
export async function replaceKeyAndCertificate(
  ca: DevelopmentCa,
  files: NodeCertificateFiles,
  options: NodeCertificateOptions,
): Promise<void> {
  const { certPem, keyPem } = await ca.issue(options);
  replaceFile(files.keyFile, keyPem, KEY_MODE);
  replaceFile(files.certFile, certPem, CERTIFICATE_MODE);
}

/**
 * Validates a node's own certificate as its peers would. A peer only closes the connection; this check reports the
 * cause.
 *
 * @throws FlotillaError `CERT_MISSING`, `CERT_INVALID`, `FILE_UNUSABLE`
 */
export function checkNodeCertificate(
  files: NodeCertificateFiles,
  role: NodeRole,
  id: string,
  allow: { readonly expired: boolean },
): X509Certificate {
  const names = { cert: files.certFile, key: files.keyFile, ca: files.caFile };
  const read = (file: string): string => readRequired(file, REISSUE_ADVICE);
  const credentials = parseCredentials({ cert: read(names.cert), key: read(names.key), ca: read(names.ca) }, names);
  const [certificate] = credentials.chain;
  const info = describeCertificate(certificate);
  const { identity } = info;
  if (identity === undefined) {
    const uri = identityUri(role, certifiableId(id));
    const advice = `it needs ${uri} as its only flotilla:// URI among the subject alternative names`;
    throw invalidError(files.certFile, `is not the certificate of a Flotilla node: ${advice} ${RECIPE_ADVICE}`);
  }
  if (identity.role !== role || identity.id !== id) {
    const found = `is the certificate of ${identity.role} ${identity.id}, not of ${role} ${id}`;
    throw invalidError(files.certFile, `${found}; use another id or directory`);
  }
  const problem = chainProblem(credentials);
  if (problem !== undefined) throw new FlotillaError('CERT_INVALID', problem);
  if (!allow.expired && info.notAfterMs <= Date.now()) {
    throw expiredError(files.certFile, certificate, expiredIssuerProblem(issuerExpiryOf(credentials), Date.now()));
  }
  return certificate;
}

/** A revoked certificate is never renewed: no node would accept the result. */
export function isRevoked(certificate: X509Certificate, revoked: ReadonlySet<string>): boolean {
  return isListed(readFingerprints(certificate), revoked);
}

/** Whether a certificate expires within 30 days. */
export function isNearExpiry(certificate: X509Certificate): boolean {
  return Date.parse(certificate.validTo) - Date.now() < RENEW_BEFORE_MS;
}

/** The DNS names and IP addresses in a certificate, without the name of its role. */
export function hostsOf(certificate: X509Certificate, role: NodeRole): string[] {
  const { dnsNames, addresses } = describeCertificate(certificate);
  return [...dnsNames.filter((name) => name !== `${role}.flotilla.internal`), ...addresses];
}

function readKey(file: string): KeyObject {
  return parseKey(readRequired(file, REISSUE_ADVICE), file);
}

function missingError(file: string, dir: string, role: NodeRole, id: string): FlotillaError {
  return new FlotillaError(
    'CERT_MISSING',
    `${file} does not exist, and ${dir} has no ca.key to issue it; run \`flotilla certs init --dir ${dir}\` or put the ` +
      `certificate of ${role} ${id} there ${RECIPE_ADVICE}`,
  );
}

function expiredError(file: string, certificate: X509Certificate, advice = 'issue it again'): FlotillaError {
  return invalidError(file, `expired on ${new Date(certificate.validTo).toISOString()}; ${advice}`);
}

function invalidError(file: string, what: string): FlotillaError {
  return new FlotillaError('CERT_INVALID', `${file} ${what}`);
}

/**
 * The id of the certificate that worker `id` starts with: its own, or else a shared one. The certificate `thumbs` is
 * valid for `thumbs-1`, and for `thumbs-*`, which gives the worker a random suffix. If the authority can issue
 * certificates, a worker with a fixed id gets its own.
 */
export function workerCertificateId(dir: string, id: string): string {
  const shared = id.replace(/-\*$/, '');
  if (shared !== id || canProvideCertificate(dir, id)) return shared;
  for (let end = id.lastIndexOf('-'); end > 0; end = id.lastIndexOf('-', end - 1)) {
    const prefix = id.slice(0, end);
    const file = join(dir, `${prefix}.crt`);
    if (existsSync(file) && readCertificate(file).identity?.role === 'worker') return prefix;
  }
  return id;
}

const REISSUE_ADVICE = 'issue the pair again';
const RECIPE_ADVICE = '(`flotilla certs --help` shows how to issue it with OpenSSL)';

/** Certificates that expire within this time are renewed or reported. */
export const RENEW_BEFORE_MS = 30 * DAY_MS;
