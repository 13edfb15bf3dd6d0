import { generateKeyPairSync, type KeyObject, type X509Certificate } from 'node:crypto';
import { join } from 'node:path';
import { FlotillaError, type NodeId, type NodeRole, nodeId } from '../base/index.js';
import { readIfPresent, readRequired } from './files.js';
import { predecessorNames } from './fingerprints.js';
import { parseCertificates, parseKey } from './pem.js';
import { type CertificateTemplate, keyIdentifier, reissueCertificate, signCertificate } from './sign-certificate.js';
import { nodeNames } from './subject-names.js';
import { CERTIFICATE_MODE, KEY_MODE, replaceFile, writeOnce } from './write-files.js';

export interface IssueOptions {
  readonly role: NodeRole;
  readonly id: string;
  /**
   * Additional DNS names and IP addresses of the node. Default none: Flotilla nodes verify the role's server name,
   * which every certificate has.
   */
  readonly hosts?: readonly string[];
  /** Organizations (O) of the node, which access rules can name. Default none. */
  readonly organizations?: readonly string[];
  /**
   * Validity from now, in days. Default 365, capped at the authority's expiry. A longer validity lets a stolen key be
   * used for longer.
   */
  readonly days?: number;
  /** Start of the validity. Default five minutes ago, so that peers whose clocks are behind accept the certificate. */
  readonly notBefore?: Date;
  /** End of the validity. It overrides `days`, and may be later than that of the authority. */
  readonly notAfter?: Date;
  /** The key of the node. Default: a new one. */
  readonly key?: KeyObject;
  /** The certificate of the same key that this one renews. @internal */
  readonly renews?: X509Certificate;
}

export interface IssuedCertificate {
  readonly certPem: string;
  /** The private key in PKCS#8 format. */
  readonly keyPem: string;
}

/**
 * A certificate authority for development. Its ECDSA P-256 key and self-signed certificate are the files `ca.key` and
 * `ca.crt` in a directory. Anyone who can read `ca.key` can impersonate any node, so use your own authority in
 * production (see `flotilla certs --help`).
 */
export class DevelopmentCa {
  readonly certPem: string;
  readonly keyPem: string;
  private readonly key: KeyObject;
  private readonly certificate: X509Certificate;

  private constructor(certPem: string, keyPem: string, key: KeyObject, certificate: X509Certificate) {
    this.certPem = certPem;
    this.keyPem = keyPem;
    this.key = key;
    this.certificate = certificate;
  }

  /**
   * Loads the authority in `dir`, or creates it if it does not exist. With `replace` it always creates a new one, and
   * nodes then reject certificates from the old one. Concurrent calls from several processes get the same authority.
   *
   * @throws FlotillaError `CERT_INVALID` or `FILE_UNUSABLE`
   */
  static async create(options: {
    readonly dir: string;
    readonly days?: number;
    readonly replace?: boolean;
  }): Promise<DevelopmentCa> {
    const { certFile, keyFile } = caFiles(options.dir);
    const days = options.days ?? CA_DAYS;
    if (options.replace === true) {
      const fresh = await DevelopmentCa.ephemeral(days);
      replaceFile(keyFile, fresh.keyPem, KEY_MODE);
      replaceFile(certFile, fresh.certPem, CERTIFICATE_MODE);
      return fresh;
    }
    // A certificate without a key belongs to the user's own authority. Do not create a key for it.
    if (readIfPresent(certFile) === undefined) {
      // The first key file wins. A second process, or a later run after a crash here, makes the certificate for that
      // key.
      writeOnce(keyFile, newKeyPem(), KEY_MODE);
      const { certPem } = await DevelopmentCa.ephemeral(days, readIfPresent(keyFile));
      writeOnce(certFile, certPem, CERTIFICATE_MODE);
    }
    return DevelopmentCa.load(options.dir);
  }

  /** Loads the authority in `dir`. @throws FlotillaError `CERT_MISSING`, `CERT_INVALID` or `FILE_UNUSABLE` */
  static load(dir: string): DevelopmentCa {
    const { certFile, keyFile } = caFiles(dir);
    const keyPem = readRequired(keyFile, 'only its owner can issue certificates');
    const certPem = readRequired(certFile, 'run `flotilla certs init`');
    const key = parseKey(keyPem, keyFile);
    const [certificate] = parseCertificates(certPem, certFile);
    if (!certificate.ca) throw new FlotillaError('CERT_INVALID', `${certFile} is not the certificate of an authority`);
    if (!certificate.checkPrivateKey(key)) {
      throw new FlotillaError('CERT_INVALID', `${keyFile} is not the key of ${certFile}; restore the pair`);
    }
    if (certificate.subject !== `CN=${authorityName(key)}`) {
      throw new FlotillaError(
        'CERT_INVALID',
        `${certFile} is not a development authority; issue certificates with the tool that made it`,
      );
    }
    return new DevelopmentCa(certPem, keyPem, key, certificate);
  }

  /** Creates an authority in memory only, with the given key or a new one. */
  static async ephemeral(days = CA_DAYS, keyPem = newKeyPem()): Promise<DevelopmentCa> {
    return DevelopmentCa.selfSigned(keyPem, Date.now() - BACKDATE_MS, Date.now() + days * DAY_MS);
  }

  /** @internal Creates an authority in memory that remains valid when a test fakes the date. */
  static timeless(): Promise<DevelopmentCa> {
    return DevelopmentCa.selfSigned(newKeyPem(), 0, Date.UTC(9999));
  }

  private static async selfSigned(keyPem: string, notBeforeMs: number, notAfterMs: number): Promise<DevelopmentCa> {
    const key = parseKey(keyPem, 'ca.key');
    const subject = authorityName(key);
    const template = { subject, key, notBeforeMs, notAfterMs, names: [], authority: true };
    const certPem = await signCertificate(template, { subject, key });
    return new DevelopmentCa(certPem, keyPem, key, parseCertificates(certPem, 'ca.crt')[0]);
  }

  get notAfterMs(): number {
    return Date.parse(this.certificate.validTo);
  }

  /** Whether this authority has signed `certificate`. */
  issued(certificate: X509Certificate): boolean {
    return certificate.checkIssued(this.certificate) && certificate.verify(this.certificate.publicKey);
  }

  /**
   * Issues a certificate for a node. Its alternative names are the URI `flotilla://ROLE/ID`, the DNS name
   * `ROLE.flotilla.internal` and the hosts. It is valid for both server and client authentication.
   *
   * @throws FlotillaError `ID_INVALID`, `OPTION_INVALID`; `CERT_INVALID` when the authority has expired
   */
  async issue(options: IssueOptions): Promise<IssuedCertificate> {
    const id = certifiableId(options.id);
    const key = options.key ?? parseKey(newKeyPem(), `${id}.key`);
    const { notBeforeMs, notAfterMs } = this.validityFor(options.days);
    const certPem = await this.sign({
      subject: id,
      organizations: options.organizations ?? [],
      key,
      notBeforeMs: options.notBefore?.getTime() ?? notBeforeMs,
      notAfterMs: options.notAfter?.getTime() ?? notAfterMs,
      names: [
        ...nodeNames(options.role, id, options.hosts ?? []),
        ...(options.renews ? predecessorNames(options.renews) : []),
      ],
      authority: false,
    });
    return { certPem, keyPem: keyToPem(key) };
  }

  /** Signs an arbitrary certificate. Tests use it for invalid ones, which `issue` would not create. @internal */
  sign(template: CertificateTemplate): Promise<string> {
    return signCertificate(template, { subject: authorityName(this.key), key: this.key });
  }

  /** @internal Renews a certificate that this authority has {@link issued}, with the same key, subject and hosts. */
  reissue(certificate: X509Certificate, days: number | undefined): Promise<string> {
    return reissueCertificate(certificate, this.validityFor(days), this.key);
  }

  private validityFor(days: number | undefined): Pick<CertificateTemplate, 'notBeforeMs' | 'notAfterMs'> {
    if (this.notAfterMs <= Date.now()) {
      const advice = `${RENEW_CA_ADVICE}; for a new one, run \`flotilla certs init --force\``;
      throw new FlotillaError('CERT_INVALID', `the authority has expired; ${advice}`);
    }
    const notAfterMs = Math.min(Date.now() + (days ?? NODE_DAYS) * DAY_MS, this.notAfterMs);
    return { notBeforeMs: Date.now() - BACKDATE_MS, notAfterMs };
  }
}

/**
 * Validates an id that is used in file names.
 *
 * @throws FlotillaError `ID_INVALID`, also for `ca`, whose files belong to the authority
 */
export function certifiableId(id: string): NodeId {
  if (id.toLowerCase() === 'ca') throw new FlotillaError('ID_INVALID', `node id "${id}" is reserved for the authority`);
  return nodeId(id);
}

export function caFiles(dir: string): { readonly certFile: string; readonly keyFile: string } {
  return { certFile: join(dir, 'ca.crt'), keyFile: join(dir, 'ca.key') };
}

export function newKeyPem(): string {
  return keyToPem(generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey);
}

function keyToPem(key: KeyObject): string {
  return key.export({ type: 'pkcs8', format: 'pem' }).toString();
}

/**
 * The name of the authority with this key. It depends only on the key, so that issued certificates stay valid when the
 * authority's certificate is renewed.
 */
function authorityName(key: KeyObject): string {
  return `Flotilla development CA ${keyIdentifier(key).toString('hex', 0, 4)}`;
}

export const RENEW_CA_ADVICE = 'to renew it, delete ca.crt but not ca.key, and run `flotilla certs init --renew`';
export const DAY_MS = 86_400_000;
const CA_DAYS = 3_650;
const NODE_DAYS = 365;
const BACKDATE_MS = 5 * 60_000;
