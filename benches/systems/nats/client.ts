import { connect as connectNats, type NatsConnection } from '@nats-io/transport-node';
import type { BenchClient, TlsMaterial } from '../types.js';

export async function connect(port: number, tls: TlsMaterial): Promise<BenchClient> {
  const connection = await natsConnection(port, tls);
  return { echo: (payload) => connection.request('echo', payload, { timeout: 30_000 }) };
}

/** By default nats.js captures a stack trace for each request; `noAsyncTraces` is its documented setting for speed. */
export function natsConnection(port: number, tls: TlsMaterial): Promise<NatsConnection> {
  return connectNats({ servers: `127.0.0.1:${port}`, tls, noAsyncTraces: true });
}
