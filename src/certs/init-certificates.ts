import type { X509Certificate } from 'node:crypto';
import { existsSync, realpathSync } from 'node:fs';
import { basename } from 'node:path';
import { escapeText, FlotillaError, messageOf, type NodeRole } from '../base/index.js';
import { denyFileOf, revokedIn } from './deny-file.js';
import { caFiles, DevelopmentCa, RENEW_CA_ADVICE } from './development-ca.js';
import { DENY_LIST_HEADER } from './edit-deny-file.js';
import { certificatesIn, readIfPresent, readRequired } from './files.js';
import { isListed } from './fingerprints.js';
import {
  checkNodeCertificate,
  hostsOf,
  isNearExpiry,
  isRevoked,
  issueOnce,
  type NodeCertificateFiles,
  type NodeCertificateOptions,
  nodeFiles,
  RENEW_BEFORE_MS,
  renew,
  replaceKeyAndCertificate,
} from './node-certificate.js';
import { parseCertificates } from './pem.js';
import { describeCertificate, readCertificate } from './read-certificate.js';
import { hostNames, normalizeHosts } from './subject-names.js';
import { CERTIFICATE_MODE, replaceFile, writeOnce } from './write-files.js';

export interface InitCertificatesOptions {
  readonly dir: string;
  /**
   * DNS names and IP addresses in every certificate. Default `localhost`, `127.0.0.1` and `::1`. A renewed certificate
   * keeps its hosts by default.
   */
  readonly hosts?: readonly string[];
  /** Number of certificates for directors, with the ids `d1`, `d2` and so on. Default 5. */
  readonly directors?: number;
  /** Number of certificates for workers, with the ids `w1`, `w2` and so on. Default 8. */
  readonly workers?: number;
  /**
   * Number of client certificates, with the ids `client`, `client2` and so on. Default 1. Unless it is 0, the
   * certificate `operator`, which administers the cluster, is created too.
   */
  readonly clients?: number;
  /** Validity of node certificates in days. Default 365. */
  readonly days?: number;
  /**
   * Renews the authority's certificates in `dir` that expire within 30 days, and those with the ids above that name other
   * hosts. Keys are kept, and revoked certificates are skipped. Default false.
   */
  readonly renew?: boolean;
  /** Replaces everything, including the authority. Nodes with old certificates are then rejected. Default false. */
  readonly force?: boolean;
}

/** What {@link initCertificates} did with one file. */
export interface InitializedFile {
  readonly file: string;
  readonly action: 'created' | 'kept' | 'renewed' | 'replaced';
  /** Why a kept certificate may need to be renewed, such as `expires 2027-01-31`, or why it was skipped. */
  readonly note?: string;
}

/**
 * Creates an authority and node certificates in one directory, as `flotilla certs init` does. Existing files are kept
 * unless `renew` or `force` is set, so a second call changes nothing.
 *
 * @throws FlotillaError `CERT_INVALID` when an existing file cannot be used; `OPTION_INVALID`, `FILE_UNUSABLE`
 */
export async function initCertificates(options: InitCertificatesOptions): Promise<InitializedFile[]> {
  // The options are checked before the first file is written.
  hostNames(options.hosts ?? DEFAULT_HOSTS);
  const nodes = nodesOf(options);
  const [ca, authorityFiles] = await initAuthority(options);
  const results = [...authorityFiles, initDenyList(options.dir)];
  const revoked = revokedIn(options.dir);
  for (const node of nodes) results.push(...(await initNode(ca, { ...options, ...node }, revoked)));
  if (options.renew !== true) return results;
  const handled = new Set(results.map(({ file }) => file));
  for (const file of certificatesIn(options.dir).filter((each) => !handled.has(each))) {
    results.push(await renewOther(ca, file, options, revoked));
  }
  return results;
}

async function initAuthority(options: InitCertificatesOptions): Promise<[DevelopmentCa, InitializedFile[]]> {
  const { certFile, keyFile } = caFiles(options.dir);
  const before = [certFile, keyFile].map((file) => readIfPresent(file) !== undefined);
  const ca = await DevelopmentCa.create({ dir: options.dir, replace: options.force === true });
  const expiresSoon = ca.notAfterMs - Date.now() < RENEW_BEFORE_MS;
  const advice = options.renew === true ? RENEW_CA_ADVICE : '--force creates a new authority';
  const end = expiresSoon ? { note: `expires ${dateText(ca.notAfterMs)}; ${advice}` } : {};
  const files = [certFile, keyFile].map((file, index): InitializedFile => {
    if (before[index] !== true) return { file, action: 'created' };
    return options.force === true ? { file, action: 'replaced' } : { file, action: 'kept', ...end };
  });
  return [ca, files];
}

async function initNode(
  ca: DevelopmentCa,
  node: InitCertificatesOptions & NodeCertificateOptions,
  revoked: ReadonlySet<string>,
): Promise<InitializedFile[]> {
  const files = nodeFiles(node.dir, node.id);
  const present = readIfPresent(files.certFile) !== undefined;
  const fresh = { ...node, hosts: node.hosts ?? DEFAULT_HOSTS };
  if (present && node.force === true) {
    await replaceKeyAndCertificate(ca, files, fresh);
    return resultsFor(files, 'replaced');
  }
  if (!present && (await issueOnce(ca, files, fresh))) {
    // The certificate is for the existing key file, if there was one.
    return resultsFor(files, 'created', isListed(readCertificate(files.certFile), revoked) ? REVOKED : undefined);
  }
  const certificate = checkNodeCertificate(files, node.role, node.id, { expired: true });
  if (isRevoked(certificate, revoked)) return resultsFor(files, 'kept', `skipped: ${REVOKED}`);
  const hosts = hostsOf(certificate, node.role);
  const otherHosts = node.hosts !== undefined && !sameHosts(node.hosts, hosts);
  if (node.renew === true && (otherHosts || isNearExpiry(certificate))) {
    await renew(ca, certificate, files, { ...node, hosts: node.hosts ?? hosts });
    return [
      { file: files.certFile, action: 'renewed' },
      { file: files.keyFile, action: 'kept' },
    ];
  }
  return resultsFor(files, 'kept', note(isNearExpiry(certificate), otherHosts, certificate.validTo));
}

/** Renews a certificate whose id is not among those of the options. Its private key may be on another machine. */
async function renewOther(
  ca: DevelopmentCa,
  file: string,
  options: InitCertificatesOptions,
  revoked: ReadonlySet<string>,
): Promise<InitializedFile> {
  let pem: string;
  let certificates: readonly X509Certificate[];
  try {
    pem = readRequired(file, 'it may be a broken link');
    certificates = parseCertificates(pem, file);
  } catch (error) {
    return skipped(file, messageOf(error));
  }
  const [leaf, ...otherLeaves] = certificates.filter((certificate) => !certificate.ca);
  if (leaf === undefined) return skipped(file, 'it is the certificate of an authority');
  if (otherLeaves.length > 0) return skipped(file, 'it has several node certificates');
  if (!ca.issued(leaf)) return skipped(file, 'another authority has issued it');
  if (isRevoked(leaf, revoked)) return skipped(file, REVOKED);
  if (!isNearExpiry(leaf)) return { file, action: 'kept' };
  const { identity } = describeCertificate(leaf);
  const ownFile = identity === undefined ? file : nodeFiles(options.dir, identity.id).certFile;
  // It may be a backup, and the only record of a fingerprint that is still in use.
  if (ownFile !== file && existsSync(ownFile)) return skipped(file, `its id belongs to ${basename(ownFile)}`);
  if (pem.includes('PRIVATE KEY-----')) return skipped(file, 'it also has a private key; move that to a separate file');
  const renewed = await ca.reissue(leaf, options.days);
  const chain = certificates.map((certificate) => (certificate === leaf ? renewed : certificate.toString()));
  replaceFile(realpathSync(file), chain.join(''), CERTIFICATE_MODE);
  return { file, action: 'renewed' };
}

function skipped(file: string, why: string): InitializedFile {
  return { file, action: 'kept', note: `skipped: ${why}` };
}

function sameHosts(a: readonly string[], b: readonly string[]): boolean {
  return normalizeHosts(a).sort().join() === normalizeHosts(b).sort().join();
}

function note(expiresSoon: boolean, otherHosts: boolean, validTo: string): string | undefined {
  const notes = [
    ...(expiresSoon ? [`expires ${dateText(Date.parse(validTo))}`] : []),
    ...(otherHosts ? ['names other hosts'] : []),
  ];
  return notes.length === 0 ? undefined : `${notes.join(', ')}; --renew reissues it`;
}

function dateText(dateMs: number): string {
  return new Date(dateMs).toISOString().slice(0, 10);
}

function resultsFor(files: NodeCertificateFiles, action: InitializedFile['action'], text?: string): InitializedFile[] {
  const certificate = { file: files.certFile, action, ...(text === undefined ? {} : { note: text }) };
  return [certificate, { file: files.keyFile, action }];
}

function initDenyList(dir: string): InitializedFile {
  const file = denyFileOf(dir);
  return { file, action: writeOnce(file, DENY_LIST_HEADER, CERTIFICATE_MODE) ? 'created' : 'kept' };
}

function nodesOf(options: InitCertificatesOptions): { role: NodeRole; id: string }[] {
  const counts = { directors: options.directors ?? 5, workers: options.workers ?? 8, clients: options.clients ?? 1 };
  for (const [key, count] of Object.entries(counts)) {
    if (!Number.isInteger(count) || count < 0 || count > NODES_MAX) {
      throw new FlotillaError('OPTION_INVALID', `option ${key} is ${count}; allowed: 0..${NODES_MAX}`);
    }
  }
  return [
    ...numbered(counts.directors, (n) => ({ role: 'director' as const, id: `d${n}` })),
    ...numbered(counts.workers, (n) => ({ role: 'worker' as const, id: `w${n}` })),
    ...(counts.clients === 0 ? [] : [{ role: 'client' as const, id: 'operator' }]),
    ...numbered(counts.clients, (n) => ({ role: 'client' as const, id: n === 1 ? 'client' : `client${n}` })),
  ];
}

function numbered<T>(count: number, make: (n: number) => T): T[] {
  return Array.from({ length: count }, (_, index) => make(index + 1));
}

/** One line for a terminal, such as `kept     w1.crt (names other hosts; --renew reissues it)`. */
export function formatInitializedFile(result: InitializedFile): string {
  const text = `${result.action.padEnd(8)} ${basename(result.file)}`;
  return escapeText(result.note === undefined ? text : `${text} (${result.note})`);
}

const DEFAULT_HOSTS = ['localhost', '127.0.0.1', '::1'];
const REVOKED = 'it is revoked; delete it and its key, and issue a new pair';
const NODES_MAX = 1_000;
