import { readFileSync } from 'node:fs';
import { Option } from 'commander';
import { readDenyList } from '../../certs/index.js';
import { UsageError } from '../failure.js';

/** The description of the flag `--http-token`. */
export const HTTP_TOKEN =
  'file with the bearer token that --http wants for everything but /livez and /readyz (default: none on loopback; elsewhere HTTPS with a client certificate)';

/** Reads a token, without the space around it. @throws UsageError when there is none, or it can be guessed */
export function readToken(file: string): string {
  let text: string;
  try {
    text = readFileSync(file, 'utf8').trim();
  } catch (error) {
    throw new UsageError(`option '--http-token' names ${file}, which cannot be read: ${(error as Error).message}`);
  }
  if (/^[\x21-\x7e]{16,}$/.test(text)) return text;
  throw new UsageError(`the token in ${file} has to be 16 or more letters, digits and signs without spaces`);
}

export interface HttpFlags {
  readonly certs: string;
  readonly http?: string;
  readonly httpToken?: string;
}

export const HTTP =
  'serve /livez, /readyz, /metrics and /status at this address; a port alone means 127.0.0.1 (default: off)';

export type MetadataAccess = 'none' | 'read' | 'write';

/** What the dashboard may do with the keys of the metadata. */
export function httpMetadata(): Option {
  const what =
    'what the dashboard may do with the keys of the metadata; the rights of a client certificate limit it further';
  return new Option('--http-metadata <ACCESS>', what).choices(['none', 'read', 'write']).default('read');
}

/** The option `http` of a node. Certificates of the local deny list are refused, too. */
export function httpOption({ certs, http, httpToken }: HttpFlags, metadata?: MetadataAccess) {
  if (http === undefined) return undefined;
  const token = httpToken === undefined ? undefined : readToken(httpToken);
  const isDenied = (fingerprint: string): boolean => readDenyList(certs).includes(fingerprint);
  return { listen: http, token, isDenied, ...(metadata === undefined ? {} : { metadata }) };
}
