/**
 * Makes X.509 version 3 certificates (RFC 5280) with ECDSA P-256 keys, SHA-256 signatures and the extensions that
 * BoringSSL requires in a chain. Certificates are read elsewhere, by OpenSSL (`node:crypto`).
 */
import type { Buffer } from 'node:buffer';
import { createHash, createPublicKey, type KeyObject, randomBytes, webcrypto, type X509Certificate } from 'node:crypto';
import type { X509CertificateCreateWithKeyParams } from '@peculiar/x509';
import { PREDECESSOR_PREFIX, predecessorNames } from './fingerprints.js';
import type { SubjectName } from './subject-names.js';

export interface CertificateTemplate {
  /** Common name of 1 to 64 characters. It is informational; no node checks it. */
  readonly subject: string;
  /** Organizations (O) of the subject. Default none. */
  readonly organizations?: readonly string[];
  /** The key of the subject. Its public part goes into the certificate. */
  readonly key: KeyObject;
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
  /** Subject alternative names. An authority has none. */
  readonly names: readonly SubjectName[];
  readonly authority: boolean;
}

/** Name and key of the authority that signs. */
export interface Issuer {
  readonly subject: string;
  readonly key: KeyObject;
}

/** Returns the signed certificate as PEM. */
export async function signCertificate(template: CertificateTemplate, issuer: Issuer): Promise<string> {
  library ??= loadLibrary();
  const x509 = await library;
  return await sign(x509, template, issuer.key, {
    subject: [...(template.organizations ?? []).map((name) => ({ O: [name] })), { CN: [template.subject] }],
    issuer: [{ CN: [issuer.subject] }],
    publicKey: new x509.PublicKey(spki(template.key)),
    extensions: await extensions(x509, template, issuer),
  });
}

/** Returns a copy of a certificate as PEM, with another validity period, and with the original among its predecessors. */
export async function reissueCertificate(
  original: X509Certificate,
  validity: Validity,
  issuerKey: KeyObject,
): Promise<string> {
  library ??= loadLibrary();
  const x509 = await library;
  const parsed = new x509.X509Certificate(original.raw);
  const { subjectName, issuerName, publicKey } = parsed;
  const before = parsed.getExtension(x509.SubjectAlternativeNameExtension);
  const kept = before?.names.toJSON().filter(({ value }) => !value.startsWith(PREDECESSOR_PREFIX)) ?? [];
  const names = new x509.SubjectAlternativeNameExtension([...kept, ...predecessorNames(original).map(generalName)]);
  const extensions = [...parsed.extensions.filter((extension) => extension !== before), names];
  return await sign(x509, validity, issuerKey, { subject: subjectName, issuer: issuerName, publicKey, extensions });
}

/** Identifies a key when a chain is built: the SHA-1 of its public part (RFC 5280, section 4.2.1.2, method 1). */
export function keyIdentifier(key: KeyObject): Buffer {
  // The last 65 bytes of a P-256 SubjectPublicKeyInfo are the uncompressed point.
  return createHash('sha1').update(spki(key).subarray(-65)).digest();
}

type Library = typeof import('@peculiar/x509');
type Validity = Pick<CertificateTemplate, 'notBeforeMs' | 'notAfterMs'>;
type Content = Pick<X509CertificateCreateWithKeyParams, 'subject' | 'issuer' | 'publicKey' | 'extensions'>;

let library: Promise<Library> | undefined;

/** Loads the X.509 library. It takes 0.1 s and 24 MB, so it is loaded only when a certificate is issued. */
async function loadLibrary(): Promise<Library> {
  // The library's decorators need a polyfill that adds to `Reflect`. If that is frozen, they get a stand-in while they run.
  const original = Reflect;
  if (!Object.isExtensible(original)) original.set(globalThis, 'Reflect', Object.create(original));
  try {
    await import('reflect-metadata');
    return await import('@peculiar/x509');
  } finally {
    original.set(globalThis, 'Reflect', original);
  }
}

async function extensions(x509: Library, template: CertificateTemplate, issuer: Issuer) {
  const { KeyUsageFlags, ExtendedKeyUsage } = x509;
  const common = [
    await x509.SubjectKeyIdentifierExtension.create(new x509.PublicKey(spki(template.key))),
    await x509.AuthorityKeyIdentifierExtension.create(new x509.PublicKey(spki(issuer.key))),
  ];
  if (template.authority) {
    return [
      new x509.BasicConstraintsExtension(true, 0, true), // CA, no sub-CAs
      new x509.KeyUsagesExtension(KeyUsageFlags.keyCertSign | KeyUsageFlags.cRLSign, true),
      ...common,
    ];
  }
  const names = template.names.map(generalName);
  return [
    new x509.BasicConstraintsExtension(false, undefined, true),
    new x509.KeyUsagesExtension(KeyUsageFlags.digitalSignature, true),
    new x509.ExtendedKeyUsageExtension([ExtendedKeyUsage.serverAuth, ExtendedKeyUsage.clientAuth]),
    ...(names.length > 0 ? [new x509.SubjectAlternativeNameExtension(names)] : []),
    ...common,
  ];
}

function generalName({ type, value }: SubjectName) {
  return { type: GENERAL_NAME[type], value };
}

/** The library rounds the dates down to seconds, since certificates have no fractions. */
async function sign(x509: Library, validity: Validity, issuerKey: KeyObject, content: Content): Promise<string> {
  const pkcs8 = issuerKey.export({ type: 'pkcs8', format: 'der' });
  const signingAlgorithm = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
  const certificate = await x509.X509CertificateGenerator.create({
    ...content,
    serialNumber: randomSerial(),
    notBefore: new Date(validity.notBeforeMs),
    notAfter: new Date(validity.notAfterMs),
    signingKey: await webcrypto.subtle.importKey('pkcs8', pkcs8, signingAlgorithm, false, ['sign']),
    signingAlgorithm,
  });
  return `${certificate.toString('pem')}\n`;
}

/** The SubjectPublicKeyInfo of a public key, or of the public part of a private key. */
function spki(key: KeyObject): Buffer {
  const publicKey = key.type === 'public' ? key : createPublicKey(key);
  return publicKey.export({ type: 'spki', format: 'der' });
}

/** A random serial number in hexadecimal: positive and at most 20 octets long (RFC 5280, section 4.1.2.2). */
function randomSerial(): string {
  const serial = randomBytes(16);
  serial[0] = ((serial[0] ?? 0) & 0x3f) | 0x40;
  return serial.toString('hex');
}

/** The library's names for the types of alternative names. */
const GENERAL_NAME = { dns: 'dns', uri: 'url', ip: 'ip' } as const;
