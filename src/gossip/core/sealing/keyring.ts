import nacl from 'tweetnacl';
import { FlotillaError } from '../../../base/index.js';

/** A gossip key that was hashed together with the cluster's id. */
export interface ClusterKey {
  readonly secret: Uint8Array;
  /**
   * One byte that every datagram carries, so that the receiver tries only the matching keys. It reveals nothing of the
   * secret.
   */
  readonly hint: number;
}

/**
 * The shared keys of a cluster's gossip. The first key seals datagrams, and all keys open them. To change the key
 * without downtime, `install` the new key on all nodes, then `use` it on all nodes, then `remove` the old one on all
 * nodes.
 *
 * Each key is hashed together with the cluster's id, so that two clusters with the same key cannot read each other's
 * datagrams.
 */
export class Keyring {
  /** @internal */
  clusterId: string;
  private entries: { readonly key: Uint8Array; readonly bound: ClusterKey }[];

  /** @throws FlotillaError `OPTION_INVALID` without a key, or with one that is not 32 bytes long @hidden */
  constructor(clusterId: string, keys: readonly Uint8Array[]) {
    this.clusterId = clusterId;
    this.entries = [];
    for (const key of keys) this.install(key);
    if (this.entries.length === 0)
      throw new FlotillaError('OPTION_INVALID', 'the gossip keyring needs at least one key');
  }

  /** Copies of the keys. The first one is the key that seals. */
  keys(): Uint8Array[] {
    return this.entries.map((entry) => entry.key.slice());
  }

  /**
   * Adds a key that opens datagrams. Does nothing when the keyring has it already.
   *
   * @throws FlotillaError `OPTION_INVALID` when the key is not 32 bytes long or the keyring is full
   * @internal
   */
  install(key: Uint8Array): void {
    if (key.length !== nacl.secretbox.keyLength) {
      throw new FlotillaError('OPTION_INVALID', `a gossip key has ${key.length} bytes; it must have 32`);
    }
    if (this.find(key) !== undefined) return;
    if (this.entries.length === KEYS_MAX) {
      throw new FlotillaError('OPTION_INVALID', `the gossip keyring holds ${KEYS_MAX} keys; remove one first`);
    }
    this.entries.push({ key: key.slice(), bound: bindToCluster(key, this.clusterId) });
  }

  /** Makes `key` the one that seals. @throws FlotillaError `OPTION_INVALID` when it is not installed @internal */
  use(key: Uint8Array): void {
    const entry = this.find(key);
    if (entry === undefined) throw new FlotillaError('OPTION_INVALID', 'install a gossip key before it is used');
    this.entries = [entry, ...this.entries.filter((other) => other !== entry)];
  }

  /** Removes a key, if it is there. @throws FlotillaError `OPTION_INVALID` for the key that seals @internal */
  remove(key: Uint8Array): void {
    const entry = this.find(key);
    if (entry === undefined) return;
    if (entry === this.entries[0]) {
      throw new FlotillaError('OPTION_INVALID', 'use another gossip key before this one is removed');
    }
    this.entries = this.entries.filter((other) => other !== entry);
  }

  /**
   * Replaces all keys. The first one seals from now on.
   *
   * @throws FlotillaError `OPTION_INVALID` when there is no key or an invalid one; the old keys then stay
   * @internal
   */
  replace(keys: readonly Uint8Array[]): void {
    const [sealing] = keys;
    if (sealing === undefined) throw new FlotillaError('OPTION_INVALID', 'the gossip keyring needs at least one key');
    const before = this.entries;
    this.entries = [];
    try {
      for (const key of keys) this.install(key);
    } catch (error) {
      this.entries = before;
      throw error;
    }
  }

  /** The key that seals. @internal */
  get primary(): ClusterKey {
    return (this.entries[0] as { readonly bound: ClusterKey }).bound;
  }

  /** Decrypts a box with the key that fits, or returns `undefined` when none does. @internal */
  open(box: Uint8Array, nonce: Uint8Array, hint: number): Uint8Array | undefined {
    for (const { bound } of this.entries) {
      if (bound.hint !== hint) continue;
      const opened = nacl.secretbox.open(box, nonce, bound.secret);
      if (opened !== null) return opened;
    }
    return undefined;
  }

  private find(key: Uint8Array): (typeof this.entries)[number] | undefined {
    return this.entries.find((entry) => entry.key.length === key.length && nacl.verify(entry.key, key));
  }
}

function bindToCluster(key: Uint8Array, clusterId: string): ClusterKey {
  const hashed = nacl.hash(Buffer.concat([Buffer.from(`flotilla gossip 1\n${clusterId}\n`), key]));
  return { secret: hashed.slice(0, nacl.secretbox.keyLength), hint: hashed[nacl.secretbox.keyLength] as number };
}

/** A forged datagram costs one attempt to decrypt for each key with its hint, so the number of keys is limited. */
const KEYS_MAX = 8;
