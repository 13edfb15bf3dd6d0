/** Runs in a thread of its own: endpoints, whose users are in the main thread. `NetworkThread` starts it. */
import { constants, getPriority, setPriority } from 'node:os';
import { type MessagePort, parentPort } from 'node:worker_threads';
import { type Clock, FlotillaError, type Logger, messageOf } from '../../base/index.js';
import { systemClock, systemRandom } from '../../system/index.js';
import { BufferBudget } from '../quic/buffer-budget.js';
import { createQuicEndpoint } from '../quic/create-quic-endpoint.js';
import { allowAddonInThisThread } from '../quic/native.js';
import { useWholeSlicesInThisThread } from '../quic/transfer-slice.js';
import { ClassScheduler } from '../scheduling/class-scheduler.js';
import { EndpointHost } from './endpoint-host.js';
import type { FromThread, LogLevel, ThreadData, ThreadStart, ToThread } from './messages.js';

// On Linux this is the priority of the thread alone: a third of the share of the nodes' event loops when processors are busy.
// It is relative, because a process that was started with a low priority may not raise it.
if (process.platform === 'linux') setPriority(Math.min(getPriority() + 5, constants.priority.PRIORITY_LOW));
allowAddonInThisThread();
useWholeSlicesInThisThread();

parentPort?.on('message', ({ data, port }: ThreadStart) => void start(data, port));

async function start(data: ThreadData, port: MessagePort): Promise<void> {
  const post = (message: FromThread, transferred: readonly ArrayBuffer[] = []): void =>
    port.postMessage(message, transferred);
  const log = (level: LogLevel) => (fields: object, message: string) => post({ type: 'log', level, fields, message });
  const logger: Logger = { debug: log('debug'), info: log('info'), warn: log('warn'), error: log('error') };
  /** The time of the main thread. */
  const laterMs = performance.timeOrigin - data.timeOrigin;
  const clock: Clock = { ...systemClock, nowMs: () => performance.now() + laterMs };
  try {
    const endpoint = await createQuicEndpoint({
      listen: data.listen,
      tls: data.tls,
      transport: data.transport,
      clock,
      random: systemRandom,
      logger,
      scheduler: () => new ClassScheduler(data.scheduling),
      buffers: new BufferBudget(data.bufferBytesMax),
    });
    const host = new EndpointHost(endpoint, post);
    port.on('message', (orders: readonly ToThread[]) => host.carryOut(orders));
    const { address, identity, segmentation } = endpoint;
    post({ type: 'ready', address, identity, segmentation });
  } catch (error) {
    const code = error instanceof FlotillaError ? error.code : undefined;
    post({ type: 'failed', code, message: messageOf(error) });
  }
}
