import nacl from 'tweetnacl';
import { RpcError } from '../base/index.js';

/** Prefixes each gossip message on a lane with the {@link clusterTag}, and checks the tag of incoming messages. */
export class ClusterEnvelope {
  private readonly tag: Buffer;

  constructor(clusterId: string) {
    this.tag = Buffer.from(clusterTag(clusterId));
  }

  wrap(body: Uint8Array): Uint8Array {
    return Buffer.concat([this.tag, body]);
  }

  /** @throws RpcError `CLUSTER_MISMATCH`, `INPUT_INVALID` */
  unwrap(message: unknown): Uint8Array {
    if (!(message instanceof Uint8Array) || message.length < CLUSTER_TAG_BYTES) {
      throw RpcError.of('INPUT_INVALID', 'a gossip message must be bytes that begin with the cluster tag');
    }
    if (this.tag.compare(message, 0, CLUSTER_TAG_BYTES) !== 0) {
      throw RpcError.of('CLUSTER_MISMATCH', 'the node belongs to another cluster');
    }
    return message.subarray(CLUSTER_TAG_BYTES);
  }

  /**
   * Checks the tag and decodes the rest of the message.
   *
   * @throws RpcError as `unwrap`, and `INPUT_INVALID` with the reason when the rest is not valid
   */
  decode<T extends object>(message: unknown, decode: (bytes: Uint8Array) => T | string): T {
    const decoded = decode(this.unwrap(message));
    if (typeof decoded === 'string') throw RpcError.of('INPUT_INVALID', `gossip: ${decoded}`);
    return decoded;
  }
}

/** Length of {@link clusterTag}. */
const CLUSTER_TAG_BYTES = 8;

/**
 * The first bytes of every gossip message on a lane: a hash of the cluster's id. It keeps the members of two clusters
 * apart even when they accept each other's certificates.
 */
export function clusterTag(clusterId: string): Uint8Array {
  return nacl.hash(Buffer.from(`flotilla gossip lane 1\n${clusterId}`)).slice(0, CLUSTER_TAG_BYTES);
}
