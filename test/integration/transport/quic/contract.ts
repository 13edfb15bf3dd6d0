import type { TransportOptions } from '../../../../src/node/standalone.js';
import { transportContract } from '../../../../src/testing/index.js';
import { closeEndpoints, endpoint, unusedAddress } from './support.js';

const LIMITS = { streamsMax: 20, streamWindowBytes: 256 * 1024 };

/** Declares the contract suite for a server and a client with these options. */
export function contractWith(title: string, ofServer: TransportOptions, ofClient: TransportOptions): void {
  transportContract(title, async (timeouts) => {
    const common = { handshakeTimeoutMs: 2_000, ...LIMITS, ...timeouts };
    const server = await endpoint('worker', 'w1', { transport: { ...common, ...ofServer } });
    const client = await endpoint('client', 'c1', { transport: { ...common, ...ofClient } });
    const closedAddress = await unusedAddress();
    return {
      server,
      client,
      serverIdentity: server.identity,
      clientIdentity: client.identity,
      ...LIMITS,
      closedAddress,
      close: closeEndpoints,
    };
  });
}
