import { escapeText } from './escape-text.js';

/** Of the CAs in a certificate's chain, the one that expires first. Peers reject the certificate from then on. */
export interface IssuerExpiry {
  readonly kind: 'root' | 'intermediate';
  /** On one line, and at most {@link ISSUER_SUBJECT_CHARS_MAX} characters long. */
  readonly subject: string;
  readonly notAfterMs: number;
}

/** When a node's chain expires. */
export interface ChainExpiry {
  readonly notAfterMs: number;
  /** Absent if the node's own certificate expires first. */
  readonly issuer?: IssuerExpiry;
}

/** Many CAs cap a certificate at their own expiry. Renewing it then gains nothing, so on equal dates the CA counts. */
export function chainExpiry(leafNotAfterMs: number, issuer: IssuerExpiry | undefined): ChainExpiry {
  if (issuer === undefined || issuer.notAfterMs > leafNotAfterMs) return { notAfterMs: leafNotAfterMs };
  return { notAfterMs: issuer.notAfterMs, issuer };
}

/** Names a CA, as in `the root CA "CN=Example"`, or else the node's own certificate. */
export function certificateName(issuer: IssuerExpiry | undefined): string {
  return issuer === undefined ? 'the certificate' : escapeText(`the ${issuer.kind} CA "${issuer.subject}"`);
}

/** What to do about a CA that expires. */
export function issuerAdvice({ kind }: IssuerExpiry): string {
  const files =
    kind === 'root' ? 'the CA file of every node and client' : 'every certificate file and CA file that has it';
  return `renew or replace that CA, not only the node certificates, and update ${files}; see "Renewing a CA" in the book`;
}

export const ISSUER_SUBJECT_CHARS_MAX = 256;
