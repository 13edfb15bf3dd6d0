import { formatAddress, type NodeRole, type SocketAddress } from '../../base/index.js';
import type { SessionStore } from '../session-store.js';

/**
 * A client's TLS sessions, by peer (`role@host:port`). A session carries the identities of its original handshake, so
 * it must not be used once this node's certificate or trusted CAs have changed. Each stored value therefore starts with
 * 8 bytes of its owner, a digest of both.
 */
export class SessionCache {
  private readonly store: SessionStore;
  private owner: Buffer;

  constructor(store: SessionStore, owner: string) {
    this.store = store;
    this.owner = ownerOf(owner);
  }

  /** Sets the owner, in hexadecimal. Sessions of other owners are ignored from then on. */
  setOwner(owner: string): void {
    this.owner = ownerOf(owner);
  }

  find(key: string): Uint8Array | undefined {
    const stored = this.store.get(key);
    if (stored === undefined) return undefined;
    if (stored.length > OWNER_BYTES && this.owner.equals(stored.subarray(0, OWNER_BYTES))) {
      return stored.subarray(OWNER_BYTES);
    }
    this.store.delete(key);
    return undefined;
  }

  save(key: string, session: Uint8Array): void {
    this.store.set(key, Buffer.concat([this.owner, session]));
  }

  delete(key: string): void {
    this.store.delete(key);
  }
}

/** The session store key for a peer. A bulk session is separate, because it includes that socket's flow control limits. */
export function sessionKey(role: NodeRole, address: SocketAddress, mainPort?: number): string {
  if (mainPort === undefined) return `${role}@${formatAddress(address)}`;
  return `bulk ${role}@${formatAddress({ host: address.host, port: mainPort })}`;
}

/** Whether a session store key belongs to a peer with this role. */
export function isSessionWith(role: NodeRole, key: string): boolean {
  return key.includes(`${role}@`);
}

function ownerOf(owner: string): Buffer {
  return Buffer.from(owner.slice(0, 2 * OWNER_BYTES), 'hex');
}

const OWNER_BYTES = 8;
