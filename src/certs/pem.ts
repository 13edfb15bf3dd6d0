/**
 * Parses PEM (RFC 7468) as it arrives from editors, YAML and environment variables: with any text around the blocks,
 * any indentation, and line endings that are missing or written as `\n`.
 */
import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto';
import { FlotillaError } from '../base/index.js';

/** All certificates in a PEM text, in order. @throws FlotillaError `CERT_INVALID`; the message names `file` */
export function parseCertificates(pem: string, file: string): [X509Certificate, ...X509Certificate[]] {
  const blocks = blocksOf(pem, file);
  const [first, ...rest] = blocks
    .filter(({ label }) => label === 'CERTIFICATE')
    .map((block) => parse(block, 'certificate', (text) => new X509Certificate(text)));
  if (first === undefined) throw invalid(`${file} is not a PEM certificate${describeOtherBlocks(blocks)}`);
  return [first, ...rest];
}

/** The first private key in a PEM text. @throws FlotillaError `CERT_INVALID`; the message names `file` */
export function parseKey(pem: string, file: string): KeyObject {
  const blocks = blocksOf(pem, file);
  const block = blocks.find(({ label }) => label.endsWith('PRIVATE KEY') && !label.startsWith('OPENSSH'));
  if (block === undefined) throw invalid(`${file} is not a PEM private key${describeOtherBlocks(blocks)}`);
  if (block.label.startsWith('ENCRYPTED') || block.body?.includes('Proc-Type:') === true) {
    throw invalid(`${file} is encrypted; remove the passphrase with \`openssl pkey\``);
  }
  return parse(block, 'private key', createPrivateKey);
}

/** What to do about a file of certificates or keys that is not UTF-8. */
export const PEM_ADVICE = 'convert DER or PKCS #12 to PEM with `openssl`, and save PEM as UTF-8';

interface PemBlock {
  readonly label: string;
  /** `undefined` if the block has no END line. */
  readonly body: string | undefined;
  /** File and line. */
  readonly where: () => string;
}

/** A block whose first line is commented out does not count. */
function blocksOf(pem: string, file: string): PemBlock[] {
  return [...pem.matchAll(/(?<!#[ \t]{0,8})-----BEGIN ([A-Z0-9 ]+)-----(?:((?:[^-]+-)*?[^-]*)-----END \1-----)?/g)].map(
    ({ 1: label = '', 2: body, index }) => ({
      label,
      body,
      where: () => `${file}:${pem.slice(0, index).split('\n').length}`,
    }),
  );
}

function parse<T>({ label, body, where }: PemBlock, what: string, read: (pem: string) => T): T {
  if (body === undefined) throw invalid(`${where()}: the ${what} has no END line; the file may be truncated`);
  const base64 = body.replaceAll(/\\[rn]|\s/g, '').replaceAll(/.{1,64}/g, '$&\n');
  try {
    return read(`-----BEGIN ${label}-----\n${base64}-----END ${label}-----\n`);
  } catch (cause) {
    throw invalid(`${where()}: the ${what} is corrupt; copy the file again`, cause);
  }
}

function describeOtherBlocks(blocks: readonly PemBlock[]): string {
  return blocks.length === 0 ? '' : `: it has only ${[...new Set(blocks.map(({ label }) => label))].join(', ')}`;
}

function invalid(message: string, cause?: unknown): FlotillaError {
  return new FlotillaError('CERT_INVALID', message, { cause });
}
