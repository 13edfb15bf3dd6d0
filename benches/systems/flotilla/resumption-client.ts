/** Entry point of the client process, which connects repeatedly. The argument is the name of the system. */

import { performance } from 'node:perf_hooks';
import { RpcChannel } from '../../../src/node/index.js';
import { serviceClient } from '../../../src/rpc/index.js';
import { createMemorySessionStore, type Endpoint, type SessionStore } from '../../../src/transport/index.js';
import { serveRequests } from '../../harness/child.js';
import type { TlsMaterial } from '../types.js';
import { Echo } from './echo-service.js';
import { benchEndpoint, CLIENT_IDENTITY, PARTS } from './endpoint.js';
import { useTransportOf } from './transport.js';

export type ResumptionCase = 'full' | 'resumed' | 'zeroRtt';

interface Connector {
  readonly kind: ResumptionCase;
  readonly endpoint: Endpoint;
  readonly port: number;
}

const connectors = new Map<ResumptionCase, Connector>();

useTransportOf(process.argv[2] ?? '');

serveRequests({
  /** Creates an endpoint for each case, so that they share no sessions, and connects each once to get a session. */
  prepare: async ({ port, tls, cases }: { port: number; tls: TlsMaterial; cases: ResumptionCase[] }) => {
    const prepare = async (kind: ResumptionCase): Promise<void> => {
      const sessions = kind === 'full' ? NO_SESSIONS : createMemorySessionStore();
      const endpoint = await benchEndpoint(tls, sessions);
      const connector: Connector = { kind, endpoint, port };
      connectors.set(kind, connector);
      await connectOnce(connector, PRIMING_STAY_MS);
    };
    await Promise.all(cases.map(prepare));
  },
  /** Milliseconds from the start of a connection to the first reply. */
  connect: async (kind: ResumptionCase) => {
    const connector = connectors.get(kind);
    if (connector === undefined) throw new Error(`call prepare first, with the case ${kind}`);
    const { elapsedMs, resumed, earlyData } = await connectOnce(connector, STAY_MS);
    if (resumed !== (kind !== 'full') || earlyData !== (kind === 'zeroRtt')) {
      throw new Error(`a connection of case ${kind} had resumed=${resumed} earlyData=${earlyData}`);
    }
    return elapsedMs;
  },
});

/** Connects, makes one call, waits `stayMs` for the next session ticket of the server, and closes. */
async function connectOnce({ kind, endpoint, port }: Connector, stayMs: number) {
  const channel = new RpcChannel({
    ...PARTS,
    endpoint,
    identity: CLIENT_IDENTITY,
    target: { address: { host: '127.0.0.1', port }, role: 'worker', earlyData: kind === 'zeroRtt' },
  });
  const startMs = performance.now();
  await serviceClient(Echo, channel).echo(PAYLOAD, { waitForReady: true });
  const elapsedMs = performance.now() - startMs;
  const { resumed } = channel;
  const earlyData = channel.counters.earlyData > 0;
  await new Promise((resolve) => setTimeout(resolve, stayMs));
  await channel.close();
  return { elapsedMs, resumed, earlyData };
}

const NO_SESSIONS: SessionStore = { get: () => undefined, set() {}, delete() {} };
const PAYLOAD = Buffer.alloc(64, 0x61);
const STAY_MS = 30;
const PRIMING_STAY_MS = 1_500;
