/** The defaults of the two connection limits, which depend on each other and on the node's memory. */

/** The default of `rpc.connectionsPerPeerMax`. It admits 5,000 workers with two connections each during a deploy. */
export const CONNECTIONS_PER_PEER = { min: 1_024, max: 16_384 } as const;

interface ConnectionLimits {
  readonly connectionsMax: number;
  readonly connectionsPerPeerMax: number;
}

/** Fills in the limits that are not given, so that one certificate can use up neither a socket nor the memory. */
export function connectionLimits(
  given: { readonly [Name in keyof ConnectionLimits]: number | undefined },
  memoryBytes: number,
): ConnectionLimits {
  const byMemory = Math.min(CONNECTIONS_PER_PEER.max, Math.floor(memoryBytes / MEMORY_BYTES_PER_CONNECTION));
  const connectionsMax =
    given.connectionsMax ?? Math.max(CONNECTIONS_MIN, 2 * byMemory, 2 * (given.connectionsPerPeerMax ?? 0));
  const share = Math.max(CONNECTIONS_PER_PEER.min, Math.min(byMemory, Math.floor(connectionsMax / 2)));
  return { connectionsMax, connectionsPerPeerMax: given.connectionsPerPeerMax ?? share };
}

const CONNECTIONS_MIN = 4_096;
/** An idle connection uses only a part of this, which leaves memory for calls and for other certificates. */
const MEMORY_BYTES_PER_CONNECTION = 512 * 1024;
