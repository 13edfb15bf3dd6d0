import { FlotillaError } from '../../base/index.js';
import type { TransportOptions } from '../quic/options.js';
import { YoungGarbage } from '../quic/young-garbage.js';
import type { FromThread, ThreadData } from './messages.js';
import { startInThread } from './network-thread.js';
import { ThreadEndpoint, type ThreadEndpointParts } from './thread-endpoint.js';

export interface ThreadEndpointOptions
  extends Omit<ThreadData, 'timeOrigin' | 'transport'>,
    Pick<ThreadEndpointParts, 'buffers' | 'clock' | 'logger'> {
  readonly transport: TransportOptions;
}

/**
 * Begins an endpoint in the process's thread for endpoints, which takes about 15 MB of memory.
 *
 * @throws FlotillaError the same as `createQuicEndpoint`
 */
export async function startThreadEndpoint(options: ThreadEndpointOptions): Promise<ThreadEndpoint> {
  const { listen, tls, transport, scheduling, bufferBytesMax, buffers, clock, logger } = options;
  const port = await startInThread({
    ...{ listen, tls, scheduling, bufferBytesMax },
    // The handshake does not wait until this thread has early data.
    transport: { ...transport, earlyData: false },
    timeOrigin: performance.timeOrigin,
  });
  return await new Promise<ThreadEndpoint>((resolve, reject) => {
    let endpoint: ThreadEndpoint | undefined;
    const refuse = (error: Error): void => {
      port.close();
      reject(error);
    };
    port.onFailure((error) => (endpoint === undefined ? refuse(error) : endpoint.onFailure(error)));
    port.onMessage((message: FromThread) => {
      if (message.type === 'log') logger[message.level](message.fields, message.message);
      else if (endpoint !== undefined) endpoint.onMessage(message);
      else if (message.type === 'ready') {
        const garbage = new YoungGarbage(transport.collectAfterBytes);
        endpoint = new ThreadEndpoint({ port, ready: message, buffers, garbage, clock, logger });
        resolve(endpoint);
      } else if (message.type === 'failed') {
        const { code, message: text } = message;
        refuse(code === undefined ? new Error(text) : new FlotillaError(code, text));
      }
    });
  });
}
