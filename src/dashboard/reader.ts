import { QUEUE_PREFIXES } from '../base/index.js';
import type { KeyReader } from './key-requests.js';
import type { MetadataAccess } from './snapshot.js';
import type { DashboardSource } from './source.js';

/** The permissions of a request's sender. */
export interface Reader extends KeyReader {
  mayAdminister(): boolean;
  /** Whether the reader may see the messages of failed calls and the filters of jobs, which can quote any tenant's data. */
  maySeeTexts(): boolean;
}

/**
 * @param access the metadata access of everyone who may read the endpoint
 * @param certificate a client certificate in DER, which restricts the sender to its cluster permissions. Senders without one have
 *   presented a token, or are local.
 */
export function readerOf(source: DashboardSource, access: MetadataAccess, certificate: Uint8Array | undefined): Reader {
  const holder = certificate === undefined ? undefined : source.holderOf(certificate);
  const has = (permission: string, key: string): boolean => {
    if (certificate === undefined) return true;
    return holder?.may(key === '' ? permission : `${permission}:${key}`) ?? false;
  };
  return {
    mayAdminister: () => has('administer', ''),
    maySeeTexts: () => access !== 'none' && has('administer', ''),
    mayRead: (key) => access !== 'none' && has('read', key),
    mayWrite: (key) => {
      // The page holds no locks, so every entry of a queue belongs to someone else.
      const isQueued = QUEUE_PREFIXES.some((prefix) => key.startsWith(prefix));
      return access === 'write' && has('write', key) && (!isQueued || has('administer', ''));
    },
  };
}

export function accessOf(reader: KeyReader): MetadataAccess {
  if (!reader.mayRead('')) return 'none';
  return reader.mayWrite('') ? 'write' : 'read';
}
