import type { KeyObject, X509Certificate } from 'node:crypto';
import {
  certificateName,
  FlotillaError,
  ISSUER_SUBJECT_CHARS_MAX,
  type IssuerExpiry,
  issuerAdvice,
  LIMITS,
  type NodeRole,
  serverNameOf,
} from '../base/index.js';
import { parseCertificates, parseKey } from './pem.js';

/** The certificate of a node, its key, and the authorities that the node trusts. */
export interface ParsedCredentials {
  /** The certificate for the key, followed by its issuers in order, and then by the other certificates of its file. */
  readonly chain: readonly [X509Certificate, ...X509Certificate[]];
  readonly key: KeyObject;
  readonly authorities: readonly X509Certificate[];
  readonly names: CredentialTexts;
}

/** One string per part: its PEM text, or its name in messages. */
export interface CredentialTexts {
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
}

/**
 * Parses credentials. The certificates may come in any order. Intermediates found only among the authorities are added
 * to the chain, because a peer may have only the root.
 *
 * @throws FlotillaError `CERT_INVALID`, naming the file
 */
export function parseCredentials(pem: CredentialTexts, names: CredentialTexts): ParsedCredentials {
  const trusted = distinct(parseCertificates(pem.ca, names.ca));
  const authorities = renewalsFirst(trusted);
  const given = distinct(parseCertificates(pem.cert, names.cert));
  const key = parseKey(pem.key, names.key);
  const leaf = given.find((certificate) => certificate.checkPrivateKey(key));
  if (leaf === undefined) {
    throw new FlotillaError('CERT_INVALID', `${names.key} is not the key of ${names.cert}; issue the pair again`);
  }
  const kind = key.asymmetricKeyDetails?.namedCurve ?? key.asymmetricKeyType ?? 'unknown';
  if (!KEY_KINDS.includes(kind)) {
    const advice = 'use ECDSA P-256, P-384 or P-521, Ed25519 or RSA';
    throw new FlotillaError('CERT_INVALID', `${names.key} is a key of type ${kind}; ${advice}`);
  }
  if (!authorities.some(isRoot)) {
    const intermediate = authorities.findLast(({ ca }) => ca);
    const problem = intermediate && missingRoot(intermediate, names);
    throw new FlotillaError('CERT_INVALID', problem ?? `${names.ca} has no certificate of an authority (CA:TRUE)`);
  }
  const intermediates = renewalsFirst([...given, ...authorities]).filter((certificate) => !isRoot(certificate));
  const path = [leaf];
  for (const certificate of path) {
    const issuer = intermediates.find((other) => !path.includes(other) && certificate.checkIssued(other));
    if (issuer !== undefined) path.push(issuer);
  }
  return { chain: [leaf, ...distinct([...path, ...given]).slice(1)], key, authorities, names };
}

/** Why peers reject a certificate in each direction of a connection; `undefined` where they accept it. */
export interface UsageProblems {
  readonly asServer: string | undefined;
  readonly asClient: string | undefined;
}

/** Nothing connects to a client, so its certificate need not be valid for a server. */
export function usageProblems(credentials: ParsedCredentials, role: NodeRole): UsageProblems {
  const { names } = credentials;
  const [leaf] = credentials.chain;
  const problem = pathProblem(credentials, role);
  if (problem !== undefined) return { asServer: problem, asClient: problem };
  const lacks = (usage: ExtendedKeyUsage): string | undefined =>
    allows(leaf, usage)
      ? undefined
      : `${names.cert} lacks the extended key usage ${usage}, which a ${role} needs; issue it again`;
  const unnamed =
    leaf.checkHost(serverNameOf(role)) === undefined
      ? `${names.cert} lacks the DNS name ${serverNameOf(role)}, which peers verify; issue it again with that name`
      : undefined;
  return { asServer: role === 'client' ? undefined : (lacks('serverAuth') ?? unnamed), asClient: lacks('clientAuth') };
}

/** The problems of a chain that a handshake with oneself does not find, or reports without their cause. */
function pathProblem(credentials: ParsedCredentials, role: NodeRole): string | undefined {
  const { chain, authorities, names } = credentials;
  const path = pathOf(credentials);
  const needed: ExtendedKeyUsage[] = role === 'client' ? ['clientAuth'] : ['clientAuth', 'serverAuth'];
  const isTrusted = (certificate: X509Certificate): boolean => isRoot(certificate) || authorities.includes(certificate);
  for (const certificate of path) {
    const name = certificate === chain[0] ? names.cert : `the issuer ${quoted(certificate.subject)} of ${names.cert}`;
    if (certificate.raw.includes(PRIME_FIELD)) {
      return `${name} has a key with explicit curve parameters; create a new one with \`-pkeyopt ec_param_enc:named_curve\``;
    }
    // BoringSSL ignores the extended key usage of a trusted CA, so QUIC works with any.
    const usage = needed.find((each) => allows(chain[0], each) && !allows(certificate, each));
    if (usage !== undefined && !isTrusted(certificate))
      return `${name} lacks the extended key usage ${usage}, which a ${role} needs; use another CA`;
  }
  const count = path.findLastIndex((certificate) => !isTrusted(certificate));
  if (count <= LIMITS.intermediatesMax) return undefined;
  return `${names.cert} has ${count} intermediates, but peers read ${LIMITS.intermediatesMax}; add the upper ones to ${names.ca} on all nodes`;
}

/** In Node.js `keyUsage` is the list of extended key usages. Without one a certificate may be used for everything. */
function allows({ keyUsage }: X509Certificate, usage: ExtendedKeyUsage): boolean {
  return keyUsage?.includes(EXTENDED_KEY_USAGES[usage]) !== false;
}

/**
 * Returns why the chain does not lead to a root among the authorities, or `undefined` if it does.
 *
 * @param wallMs the time at which the issuers have to be valid; without it their validity is not checked
 */
export function chainProblem({ chain, authorities, names }: ParsedCredentials, wallMs?: number): string | undefined {
  const follow = (certificate: X509Certificate, candidates: readonly X509Certificate[]): string | undefined => {
    if (isRoot(certificate) && authorities.includes(certificate)) return undefined;
    // A certificate may have several issuers while an authority is being replaced.
    const problems: string[] = [];
    for (const issuer of issuersOf(certificate, candidates)) {
      const issuerProblem = problemOfIssuer(issuer, wallMs);
      const others = candidates.filter((other) => other !== issuer);
      const file = authorities.includes(issuer) ? names.ca : names.cert;
      const problem =
        issuerProblem === undefined
          ? follow(issuer, others)
          : `${file} has ${quoted(issuer.subject)}, ${issuerProblem}`;
      if (problem === undefined) return undefined;
      problems.push(problem);
    }
    if (problems.length > 0) return problems[0];
    if (authorities.includes(certificate)) return missingRoot(certificate, names);
    const issuer = quoted(certificate.issuer);
    return (
      `${names.cert} was not signed by ${names.ca}: the chain ends at the issuer ${issuer}; append a missing intermediate ` +
      `to ${names.cert}, add a missing root to ${names.ca}, or issue the certificate again`
    );
  };
  return follow(chain[0], distinct([...authorities, ...chain.slice(1)]));
}

/** Finds the CA whose expiry ends the trust in a certificate; on equal dates, the one nearest to the root. */
export function issuerExpiryOf(credentials: ParsedCredentials): IssuerExpiry | undefined {
  const rootFirst = pathOf(credentials).slice(1).reverse().map(describeIssuer);
  return rootFirst.sort((a, b) => a.notAfterMs - b.notAfterMs)[0];
}

/**
 * The certificate and its issuers, on the path that the TLS libraries take: the first matching issuer, from the CA file if
 * possible. BoringSSL tries no other when that expires.
 */
function pathOf({ chain, authorities }: ParsedCredentials): X509Certificate[] {
  const path = [chain[0]];
  for (const certificate of path) {
    const [issuer] = issuersOf(certificate, [...authorities, ...chain]);
    if (issuer !== undefined && !isRoot(certificate) && !path.includes(issuer)) path.push(issuer);
  }
  return path;
}

function describeIssuer(issuer: X509Certificate): IssuerExpiry {
  return {
    kind: isRoot(issuer) ? 'root' : 'intermediate',
    subject: (issuer.subject ?? '').replaceAll('\n', ', ').slice(-ISSUER_SUBJECT_CHARS_MAX),
    notAfterMs: Date.parse(issuer.validTo),
  };
}

/** Says which CA has expired, when, and what to do; `undefined` if it is still valid. */
export function expiredIssuerProblem(issuer: IssuerExpiry | undefined, wallMs: number): string | undefined {
  if (issuer === undefined || wallMs < issuer.notAfterMs) return undefined;
  return `${certificateName(issuer)} expired at ${new Date(issuer.notAfterMs).toISOString()}: ${issuerAdvice(issuer)}`;
}

/**
 * Moves a CA's old certificate behind its renewal, so that handshakes use the longer-lived one. Certificates from different
 * issuers keep their order, because a peer may trust only the first one's root.
 */
function renewalsFirst(certificates: readonly X509Certificate[]): X509Certificate[] {
  const renews = (next: X509Certificate, old: X509Certificate): boolean =>
    next.subject === old.subject &&
    Date.parse(next.validTo) > Date.parse(old.validTo) &&
    Date.parse(next.validFrom) <= Date.now() &&
    next.publicKey.equals(old.publicKey) &&
    issuersOf(next, issuersOf(old, certificates)).length > 0;
  const withRenewals = (old: X509Certificate): X509Certificate[] => {
    const next = certificates.find((other) => other.ca && renews(other, old));
    return next === undefined ? [old] : [...withRenewals(next), old];
  };
  return [...new Set(certificates.flatMap(withRenewals))];
}

function issuersOf(certificate: X509Certificate, candidates: readonly X509Certificate[]): X509Certificate[] {
  return candidates.filter((other) => certificate.checkIssued(other) && certificate.verify(other.publicKey));
}

function problemOfIssuer(issuer: X509Certificate, wallMs: number | undefined): string | undefined {
  if (!issuer.ca) return 'which is not an authority (CA:TRUE)';
  if (wallMs === undefined) return undefined;
  const [from, to] = [new Date(issuer.validFrom), new Date(issuer.validTo)];
  if (wallMs > to.getTime()) return `an authority that expired at ${to.toISOString()}`;
  return wallMs < from.getTime() ? `an authority that is not valid before ${from.toISOString()}` : undefined;
}

/** BoringSSL accepts only chains that end in a self-signed certificate. */
function missingRoot({ subject, issuer }: X509Certificate, names: CredentialTexts): string {
  return `${names.ca} has the intermediate ${quoted(subject)} but not its issuer ${quoted(issuer)}; append the root certificate to it`;
}

function isRoot({ subject, issuer }: X509Certificate): boolean {
  return subject === issuer;
}

function distinct(certificates: readonly X509Certificate[]): X509Certificate[] {
  return certificates.filter(({ raw }, at) => certificates.findIndex((other) => other.raw.equals(raw)) === at);
}

function quoted(name: string | undefined): string {
  return JSON.stringify((name ?? '').replaceAll('\n', ', '));
}

const KEY_KINDS = ['prime256v1', 'secp384r1', 'secp521r1', 'ed25519', 'rsa'];
/** RFC 5280, section 4.2.1.12. */
const EXTENDED_KEY_USAGES = { serverAuth: '1.3.6.1.5.5.7.3.1', clientAuth: '1.3.6.1.5.5.7.3.2' } as const;
type ExtendedKeyUsage = keyof typeof EXTENDED_KEY_USAGES;
/** The object identifier with which explicit curve parameters begin, in DER (RFC 3279, section 2.3.5). */
const PRIME_FIELD = Buffer.from('06072a8648ce3d0101', 'hex');
