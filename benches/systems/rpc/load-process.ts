/** Entry point of the client process of the rpc suite. The argument is the name of the system. */

import { cpuUs, ownUsage, serveRequests } from '../../harness/child.js';
import { closedLoop, type LoadOptions, type LoadResult, MeasureWindow, openLoop } from '../../harness/load.js';
import { useTransportOf } from '../flotilla/transport.js';
import { systemOf } from '../registry.js';
import { messageAgeMs } from '../stream-message.js';
import type { BenchClient, ConnectArguments, LoadJob, MessageStream } from '../types.js';

const clients: BenchClient[] = [];

useTransportOf(process.argv[2] ?? '');

serveRequests({
  connect: async ({ ports, tls, ...hosts }: ConnectArguments) => {
    const { connect } = await systemOf(process.argv[2] ?? '').client();
    for (const port of ports) clients.push(await connect(port, tls, hosts));
  },
  measure: (job: LoadJob, emit) => MEASURE[job.kind](job, { ...job, onMeasuring: () => emit('measuring') }),
  usage: ownUsage,
});

const MEASURE = { unary: call, stream: receive, transfer };

/** With as many callers as connections, each caller has its own. Otherwise the calls are spread over all connections. */
function call({ payloadBytes, concurrency, ratePerSecond }: LoadJob, options: LoadOptions): Promise<LoadResult> {
  const payload = Buffer.alloc(payloadBytes, 0x61);
  const isDedicated = concurrency === clients.length;
  let next = 0;
  const echo = (caller?: number): Promise<unknown> => {
    next = isDedicated && caller !== undefined ? caller : (next + 1) % clients.length;
    return (clients[next] as BenchClient).echo(payload);
  };
  return ratePerSecond === undefined ? closedLoop(echo, options) : openLoop(echo, options, ratePerSecond);
}

/** Measures the messages of one server stream. Latency is the time from the creation of a message to its arrival. */
function receive({ payloadBytes }: LoadJob, options: LoadOptions): Promise<LoadResult> {
  const window = new MeasureWindow();
  const stream = openStream(payloadBytes, (message) => {
    window.record(messageAgeMs(message));
    if (window.stopped) stream.stop();
  });
  return window.measure(stream.ended, options);
}

/** Measures the time from opening a server stream until a number of messages has arrived. */
async function transfer({ payloadBytes, messages }: LoadJob, options: LoadOptions): Promise<Partial<LoadResult>> {
  options.onMeasuring?.();
  const [startMs, cpuBeforeUs] = [performance.now(), cpuUs()];
  let calls = 0;
  let result: Partial<LoadResult> | undefined;
  const stream = openStream(payloadBytes, () => {
    if (++calls !== messages) return;
    result = { calls, elapsedMs: performance.now() - startMs, cpuUs: cpuUs() - cpuBeforeUs };
    stream.stop();
  });
  await stream.ended;
  if (result === undefined) throw new Error(`the stream ended after ${calls} of ${messages} messages`);
  return result;
}

function openStream(messageBytes: number, onMessage: (message: Uint8Array) => void): MessageStream {
  const stream = clients[0]?.openStream?.(messageBytes, onMessage);
  if (stream === undefined) throw new Error('the system has no streams');
  return stream;
}
