import { createHash, type X509Certificate } from 'node:crypto';
import { dirname } from 'node:path';
import {
  type Clock,
  certifies,
  FlotillaError,
  type IssuerExpiry,
  LIMITS,
  messageOf,
  type PeerIdentity,
} from '../../base/index.js';
import {
  type CredentialTexts,
  chainProblem,
  expiredIssuerProblem,
  issuerExpiryOf,
  PEM_ADVICE,
  parseCredentials,
  parseDenyList,
  parseFingerprint,
  revokedIn,
  type UsageProblems,
  usageProblems,
} from '../../certs/index.js';
import { certificateDateMs, isMissingFile, readText } from '../../system/index.js';
import { readPeerCertificate, validityProblem } from './peer-certificate.js';

/** Key material in PEM files. Changed files are reloaded, so that certificates can be renewed without a restart. */
export interface TlsFiles {
  /** The trusted CA certificates. */
  readonly caFile: string;
  /** The node's certificate, followed by any intermediates. */
  readonly certFile: string;
  readonly keyFile: string;
  /** A deny list of SHA-256 certificate fingerprints, one per line. `#` starts a comment. The file need not exist. */
  readonly denyFile?: string;
}

/** Key material as PEM text. */
export interface TlsPem {
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
  /** The SHA-256 fingerprints of denied certificates. */
  readonly deny?: readonly string[];
}

export type TlsOptions = (TlsFiles | TlsPem) & {
  /** The interval in milliseconds at which files are checked for changes. Default 5,000; 0 means never. */
  readonly reloadIntervalMs?: number;
};

/** Validated key material. The PEM is normalised, and the chain in `cert` is in order. */
export interface TlsMaterial {
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
  readonly denied: ReadonlySet<string>;
  readonly identity: PeerIdentity;
  readonly issuerExpiry: IssuerExpiry | undefined;
  /** The same on the path through the longest-lived CAs. */
  readonly lastIssuerExpiry: IssuerExpiry | undefined;
  /** The size of the certificate and its intermediates, in DER. */
  readonly chainBytes: number;
  readonly authorities: readonly X509Certificate[];
  /** A digest of the set of CAs. It is equal for nodes that trust the same ones. */
  readonly authoritiesDigest: string;
  /** The PEM as given. */
  readonly source: CredentialTexts;
  /** The files or options that it came from, for error messages. */
  readonly names: CredentialTexts;
  /** Why the node's own CAs reject its certificate; `undefined` if they accept it. */
  readonly trustProblem: string | undefined;
  readonly usage: UsageProblems;
}

/**
 * Loads and validates the certificate, key, CAs and deny list.
 *
 * A certificate may come from a CA that only the peers trust, and may be valid for only one direction. But a renewal
 * must keep the identity of `previous`, and must not introduce such a problem. CAs can always be removed, even the
 * node's own issuer.
 *
 * @throws FlotillaError `CERT_MISSING` or `CERT_INVALID`, naming the file
 */
export async function loadTlsMaterial(options: TlsOptions, clock: Clock, previous?: TlsMaterial): Promise<TlsMaterial> {
  const names = 'ca' in options ? OPTION_NAMES : { ca: options.caFile, cert: options.certFile, key: options.keyFile };
  const [pem, denied] = await Promise.all(['ca' in options ? options : readFiles(names), loadDenyList(options)]);
  // JavaScript programs may pass buffers, as they do to `node:tls`.
  const source = { ca: String(pem.ca), cert: String(pem.cert), key: String(pem.key) };
  // Parsing blocks the event loop for milliseconds, and most reloads find no change.
  if (previous !== undefined && sameCredentials(source, previous.source)) return { ...previous, denied };
  const credentials = parseCredentials(source, names);
  const { chain, authorities } = credentials;
  const fields = readPeerCertificate(chain[0]);
  if (typeof fields === 'string') throw invalid(`${names.cert} cannot be used: ${fields}`);
  const { identity } = fields;
  const chainBytes = chain.reduce((sum, { raw }) => sum + raw.length, 0);
  if (chainBytes > LIMITS.chainBytesMax) {
    throw invalid(
      `${names.cert} has ${chainBytes} bytes with its intermediates, but TLS allows ${LIMITS.chainBytesMax}`,
    );
  }
  const issuerExpiry = issuerExpiryOf(credentials);
  // Under any fake timers, a test can check that an expired certificate is rejected when it is loaded.
  const problem = validityProblem(fields, Math.max(certificateDateMs(clock), clock.wallMs()));
  if (problem !== undefined) {
    const advice =
      expiredIssuerProblem(issuerExpiry, certificateDateMs(clock)) ??
      'issue it again with `flotilla certs init --renew`';
    throw invalid(`${names.cert} ${problem}: ${advice}`);
  }
  const own = previous?.identity ?? identity;
  if (identity.role !== own.role || !(certifies(identity, own.id) || certifies(own, identity.id))) {
    throw invalid(`${names.cert} is the certificate of ${identity.role} ${identity.id}, not of ${own.role} ${own.id}`);
  }
  const usage = usageProblems(credentials, identity.role);
  const trustProblem = chainProblem(credentials, certificateDateMs(clock));
  const canServe = identity.role !== 'client' && usage.asServer === undefined;
  if (previous === undefined && usage.asClient !== undefined && !canServe) throw invalid(usage.asClient);
  if (previous !== undefined && (source.cert !== previous.source.cert || source.key !== previous.source.key)) {
    rejectNewProblems({ usage, trustProblem }, previous);
  }
  const latestFirst = [...authorities].sort((a, b) => Date.parse(b.validTo) - Date.parse(a.validTo));
  const fingerprints = authorities.map(({ fingerprint256 }) => fingerprint256);
  return {
    ca: authorities.join(''),
    cert: chain.join(''),
    key: credentials.key.export({ type: 'pkcs8', format: 'pem' }).toString(),
    denied,
    identity,
    issuerExpiry,
    lastIssuerExpiry: issuerExpiryOf({ ...credentials, authorities: latestFirst }),
    chainBytes,
    authorities,
    authoritiesDigest: createHash('sha256').update(fingerprints.sort().join()).digest('hex'),
    source,
    names,
    trustProblem,
    usage,
  };
}

function rejectNewProblems(
  { usage, trustProblem }: Pick<TlsMaterial, 'usage' | 'trustProblem'>,
  previous: TlsMaterial,
): void {
  if (usage.asServer !== undefined && previous.usage.asServer === undefined) throw invalid(usage.asServer);
  if (usage.asClient !== undefined && previous.usage.asClient === undefined) throw invalid(usage.asClient);
  if (trustProblem !== undefined && previous.trustProblem === undefined) throw invalid(trustProblem);
}

/**
 * A missing file means an empty list. An unreadable file or line is an error, because it might deny a certificate.
 *
 * @throws FlotillaError `CERT_INVALID`
 */
export async function loadDenyList(options: TlsOptions): Promise<ReadonlySet<string>> {
  if ('ca' in options) return new Set(options.deny?.map((entry) => parseFingerprint(entry, 'tls.deny')));
  const { denyFile } = options;
  if (denyFile === undefined) return NONE;
  const text = await readText(denyFile).catch((error: unknown) =>
    isMissingFile(error) ? '' : Promise.reject(invalid(messageOf(error), error)),
  );
  return revokedIn(dirname(denyFile), parseDenyList(text, denyFile));
}

/** Whether both have the same certificates and key. */
export function sameCredentials(a: CredentialTexts, b: CredentialTexts): boolean {
  return a.ca === b.ca && a.cert === b.cert && a.key === b.key;
}

async function readFiles(files: CredentialTexts): Promise<CredentialTexts> {
  const [ca, cert, key] = await Promise.all([readPem(files.ca), readPem(files.cert), readPem(files.key)]);
  return { ca, cert, key };
}

async function readPem(file: string): Promise<string> {
  try {
    return await readText(file, PEM_ADVICE);
  } catch (cause) {
    if (!isMissingFile(cause)) throw invalid(messageOf(cause), cause);
    throw new FlotillaError('CERT_MISSING', `${file} does not exist: run \`flotilla certs init\``, { cause });
  }
}

function invalid(message: string, cause?: unknown): FlotillaError {
  return new FlotillaError('CERT_INVALID', message, { cause });
}

const OPTION_NAMES: CredentialTexts = { ca: 'tls.ca', cert: 'tls.cert', key: 'tls.key' };
const NONE: ReadonlySet<string> = new Set();
