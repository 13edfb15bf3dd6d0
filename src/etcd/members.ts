import { createHash } from 'node:crypto';
import type { NodeId } from '../base/index.js';

/** A director of the cluster, as etcd clients see it. */
export interface EtcdMember {
  readonly node: NodeId;
  /** `HOST:PORT` for other directors; `undefined` while it is not known. */
  readonly address: string | undefined;
  /** The URL for etcd clients, if it serves them. */
  readonly clientUrl: string | undefined;
  readonly isLearner: boolean;
  /** False for one that was added and has not joined yet. */
  readonly hasStarted: boolean;
}

/** A change of the directors, in the terms of `flotilla member`. */
export interface EtcdMemberChange {
  readonly action: 'add' | 'promote' | 'remove' | 'transfer';
  readonly node: NodeId;
  readonly address?: string;
}

/** The etcd ID of a cluster or a director: the first 52 bits of a hash of its id, which JavaScript represents exactly. */
export function idOf(name: string): number {
  const hash = createHash('sha256').update(name).digest();
  return hash.readUIntBE(0, 6) * 16 + ((hash[6] as number) >>> 4);
}
