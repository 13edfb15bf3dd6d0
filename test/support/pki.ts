/** Certificates like those from users' own CAs: with intermediates, other key types and other extensions. */
import 'reflect-metadata';
import { createPrivateKey, createPublicKey, generateKeyPairSync, type KeyObject, webcrypto } from 'node:crypto';
import * as x509 from '@peculiar/x509';
import type { NodeRole } from '../../src/base/index.js';

export interface Authority {
  readonly name: string;
  readonly key: KeyObject;
  readonly pem: string;
}

interface AuthorityTemplate {
  /** Default true. */
  readonly hasCaFlag?: boolean;
  readonly pathLength?: number;
  readonly notAfter?: Date;
  /** ECDSA P-256 or RSA. */
  readonly key?: KeyObject;
  readonly usages?: NodeTemplate['usages'];
}

/** A root, or with `by` an intermediate. */
export async function authority(
  name: string,
  by?: Authority,
  { hasCaFlag = true, pathLength, notAfter, key = newKey(), usages }: AuthorityTemplate = {},
): Promise<Authority> {
  const extensions = [
    new x509.BasicConstraintsExtension(hasCaFlag, pathLength, true),
    await x509.SubjectKeyIdentifierExtension.create(publicKeyOf(key)),
    await x509.AuthorityKeyIdentifierExtension.create(publicKeyOf(by?.key ?? key)),
    ...(usages === undefined
      ? []
      : [new x509.ExtendedKeyUsageExtension(usages.map((each) => x509.ExtendedKeyUsage[each]))]),
  ];
  return { name, key, pem: await sign(name, key, by ?? { name, key }, extensions, notAfter) };
}

/** Omitted fields follow `book/src/guide/certificates.md`. */
export interface NodeTemplate {
  readonly role: NodeRole;
  readonly id: string;
  readonly by: Authority;
  readonly key?: KeyObject;
  readonly uri?: string;
  readonly otherUris?: readonly string[];
  readonly dnsName?: string;
  readonly usages?: readonly ('serverAuth' | 'clientAuth')[];
  /** Adds a critical extension with this object identifier. */
  readonly criticalOid?: string;
  readonly notAfter?: Date;
}

export async function issue(template: NodeTemplate): Promise<{ readonly cert: string; readonly key: string }> {
  const { role, id, by, key = newKey(), usages = ['serverAuth', 'clientAuth'], criticalOid } = template;
  const cert = await sign(
    id,
    key,
    by,
    [
      new x509.SubjectAlternativeNameExtension([
        { type: 'url', value: template.uri ?? `flotilla://${role}/${id}` },
        ...(template.otherUris ?? []).map((value) => ({ type: 'url' as const, value })),
        { type: 'dns', value: template.dnsName ?? `${role}.flotilla.internal` },
      ]),
      new x509.ExtendedKeyUsageExtension(usages.map((usage) => x509.ExtendedKeyUsage[usage])),
      ...(criticalOid === undefined ? [] : [new x509.Extension(criticalOid, true, new Uint8Array([5, 0]))]),
    ],
    template.notAfter,
  );
  return { cert, key: key.export({ type: 'pkcs8', format: 'pem' }).toString() };
}

async function sign(
  name: string,
  key: KeyObject,
  by: Pick<Authority, 'name' | 'key'>,
  extensions: x509.Extension[],
  notAfter = new Date(Date.now() + 90 * DAY_MS),
): Promise<string> {
  // The way through a JWK names the curve, which Web Crypto requires.
  const named = createPrivateKey({ key: by.key.export({ format: 'jwk' }), format: 'jwk' });
  const pkcs8 = named.export({ type: 'pkcs8', format: 'der' });
  const scheme = by.key.asymmetricKeyType === 'rsa' ? 'RSASSA-PKCS1-v1_5' : 'ECDSA';
  const algorithm = { name: scheme, namedCurve: 'P-256', hash: 'SHA-256' };
  const certificate = await x509.X509CertificateGenerator.create({
    subject: `CN=${name}`,
    issuer: `CN=${by.name}`,
    notBefore: new Date(Date.now() - DAY_MS),
    notAfter,
    publicKey: publicKeyOf(key),
    signingKey: await webcrypto.subtle.importKey('pkcs8', pkcs8, algorithm, false, ['sign']),
    signingAlgorithm: algorithm,
    extensions,
  });
  return `${certificate.toString('pem')}\n`;
}

function publicKeyOf(key: KeyObject): x509.PublicKey {
  return new x509.PublicKey(createPublicKey(key).export({ type: 'spki', format: 'der' }));
}

/** A P-256 key that spells out its curve instead of naming it, as LibreSSL's do by default. */
export function explicitKey(): KeyObject {
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256', paramEncoding: 'explicit' });
  return privateKey;
}

function newKey(): KeyObject {
  return generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey;
}

const DAY_MS = 86_400_000;
