import { webcrypto, type X509Certificate } from 'node:crypto';
import { type Credentials, isRoot } from './credentials.js';
import { loadLibrary } from './sign-certificate.js';

/** The authorities as PEM for a TLS library. The text is only for this process: it may have certificates that nobody has issued. */
export async function trustStore({ authorities, anchors }: Credentials): Promise<string> {
  const entries = authorities.map((each) => (anchors.includes(each) && !isRoot(each) ? asRoot(each) : each));
  return (await Promise.all(entries)).join('');
}

/**
 * BoringSSL ends a chain only at a certificate that names itself as its issuer, and the binding has no flag for partial chains. So an
 * intermediate is replaced by such a copy, with the same name, key, validity and extensions. The signature of a trust anchor is not
 * verified (RFC 5280, section 6.1), but OpenSSL requires its algorithm to suit the key.
 */
async function asRoot(intermediate: X509Certificate): Promise<string> {
  const x509 = await loadLibrary();
  const { subjectName, serialNumber, notBefore, notAfter, publicKey, extensions } = new x509.X509Certificate(
    new Uint8Array(intermediate.raw),
  );
  const algorithm = ALGORITHMS[intermediate.publicKey.asymmetricKeyType ?? ''] ?? ECDSA;
  const discarded = (await webcrypto.subtle.generateKey(algorithm, false, ['sign'])) as webcrypto.CryptoKeyPair;
  const copy = await x509.X509CertificateGenerator.create({
    subject: subjectName,
    issuer: subjectName,
    serialNumber,
    notBefore,
    notAfter,
    publicKey,
    extensions: extensions.filter((each) => !(each instanceof x509.AuthorityKeyIdentifierExtension)),
    signingKey: discarded.privateKey,
    signingAlgorithm: algorithm,
  });
  return `${copy.toString('pem')}\n`;
}

const ECDSA = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
/** The key protects nothing, so the RSA key is a small one, which is quick to generate. */
const ALGORITHMS: Readonly<Record<string, webcrypto.Algorithm | webcrypto.RsaHashedKeyGenParams>> = {
  rsa: { name: 'RSASSA-PKCS1-v1_5', modulusLength: 1024, publicExponent: new Uint8Array([1, 0, 1]), hash: 'SHA-256' },
  ed25519: { name: 'Ed25519' },
};
