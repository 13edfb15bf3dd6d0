import { defineService, unary } from '../rpc/index.js';

/** What a node needs before it can gossip. Only directors and workers may know it. */
export interface GossipSecrets {
  readonly clusterId: string;
  /** The keys of the cluster's {@link Keyring}. The first one is used to encrypt. */
  readonly keys: readonly Uint8Array[];
  /**
   * `HOST:PORT` from which the caller's connection came. A node that listens on all interfaces learns its address from
   * it.
   */
  readonly observed: string;
}

/**
 * The calls between members over control lanes. Clients may not make them. Except in `secrets`, messages are bytes that
 * begin with the `clusterTag`. No method is marked as idempotent, so none is sent as 0-RTT data, which an attacker
 * could replay.
 *
 * The formats are in `core/codec`. `core/sealing/datagram-sealer.ts` has that of the datagrams on the QUIC port.
 */
export const GossipService = defineService('flotilla.gossip', {
  /** The first call of a push-pull exchange, from `encodeExchangeRequest` to `encodeExchangeReply`. */
  exchange: unary<Uint8Array, Uint8Array>(),
  /** The second call of an exchange, with `encodeExchangePush`. The answer is empty. */
  push: unary<Uint8Array, Uint8Array>(),
  /** A probe of a member that did not answer datagrams, with `encodeDatagram` in both directions. */
  probe: unary<Uint8Array, Uint8Array>(),
  /** Gives the keys to a director or worker that is joining or has missed a key rotation. */
  secrets: unary<Record<string, never>, GossipSecrets>(),
});
