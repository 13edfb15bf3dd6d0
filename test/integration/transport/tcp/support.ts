import { type NodeRole, silentLogger } from '../../../../src/base/index.js';
import { parseTransportOptions } from '../../../../src/config/index.js';
import { systemClock, systemRandom } from '../../../../src/system/index.js';
import { BufferBudget } from '../../../../src/transport/quic/index.js';
import { createTcpEndpoint, type TcpEndpoint, type TcpEndpointOptions } from '../../../../src/transport/tcp/index.js';
import { pemFor } from '../quic/support.js';

export type TcpTestOptions = Partial<Omit<TcpEndpointOptions, 'transport'>> & {
  readonly transport?: Partial<TcpEndpointOptions['transport']> | undefined;
};

const opened: TcpEndpoint[] = [];

/** An endpoint on loopback that `closeTcpEndpoints` ends. */
export async function tcpEndpoint(role: NodeRole, id: string, options: TcpTestOptions = {}): Promise<TcpEndpoint> {
  const made = await createTcpEndpoint({
    listen: { host: '127.0.0.1', port: 0 },
    tls: options.tls ?? (await pemFor(role, id)),
    clock: systemClock,
    random: systemRandom,
    logger: silentLogger,
    buffers: new BufferBudget(2 ** 30),
    ...options,
    transport: parseTransportOptions(options.transport),
  });
  opened.push(made);
  return made;
}

export async function closeTcpEndpoints(): Promise<void> {
  await Promise.all(opened.splice(0).map((made) => made.close()));
}
