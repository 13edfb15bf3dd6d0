/** Entry point of the client process of the isolation suite. The argument is the name of the system. */

import { performance } from 'node:perf_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import { cpuUs, serveRequests } from '../../harness/child.js';
import { PacedCalls } from '../../harness/paced-calls.js';
import type { Figure } from '../../harness/row.js';
import { useTransportOf } from '../flotilla/transport.js';
import type { MessageStream, TlsMaterial, TransferClient } from '../types.js';
import { ISOLATION_SYSTEMS, type MixedClients } from './registry.js';
import { MESSAGE_BYTES } from './sizes.js';

export interface IsolationJob {
  readonly transfer: 'none' | 'upload' | 'download' | 'longCalls';
  /** Whether small calls are made during the transfer. */
  readonly hasCalls: boolean;
  readonly warmupMs: number;
  readonly measureMs: number;
}

let clients: MixedClients | undefined;

useTransportOf(process.argv[2] ?? '');

serveRequests({
  connect: async ({ port, tls }: { port: number; tls: TlsMaterial }) => {
    clients = await ISOLATION_SYSTEMS[process.argv[2] ?? '']?.connect(port, tls);
  },
  measure: (job: IsolationJob) => {
    if (clients === undefined) throw new Error('call connect first');
    return measure(clients, job);
  },
});

/** Makes sequential small calls, with pauses of 1 ms, during a transfer. */
async function measure({ small, transfer, hasPriority }: MixedClients, job: IsolationJob): Promise<Figure[]> {
  let bytes = 0;
  const onMessage = (message: Uint8Array): void => {
    bytes += message.length;
  };
  let stream: MessageStream | undefined;
  if (job.transfer === 'upload') stream = transfer.upload(MESSAGE_BYTES, onMessage);
  if (job.transfer === 'download') stream = transfer.openStream(MESSAGE_BYTES, onMessage);
  if (job.transfer === 'longCalls') stream = longCalls(transfer, onMessage);
  const payload = Buffer.alloc(64, 0x61);
  const kinds = {
    data: () => small.echo(payload, false),
    ...(hasPriority ? { control: () => small.echo(payload, true) } : {}),
  };
  const calls = new PacedCalls(job.hasCalls ? kinds : {}, 1);
  await sleep(job.warmupMs);
  calls.measure();
  const [startMs, startBytes, startCpuUs] = [performance.now(), bytes, cpuUs()];
  await sleep(job.measureMs);
  const [elapsedMs, moved, spentUs] = [performance.now() - startMs, bytes - startBytes, cpuUs() - startCpuUs];
  stream?.stop();
  const figures = await calls.stop();
  await stream?.ended;
  if (stream === undefined) return figures;
  const megabytes = moved / 1e6;
  figures.push({ metric: 'bulkMBs', value: megabytes / (elapsedMs / 1_000), unit: 'MB/s' });
  if (moved > 0) figures.push({ metric: 'clientCpuMsPerMB', value: spentUs / 1_000 / megabytes, unit: 'ms' });
  return figures;
}

/** Makes sequential unary calls with a large request and a large reply. */
function longCalls(client: TransferClient, onMessage: (message: Uint8Array) => void): MessageStream {
  const payload = Buffer.alloc(LONG_CALL_BYTES, 0x61);
  const stopping = new AbortController();
  const repeat = async (): Promise<void> => {
    while (!stopping.signal.aborted) {
      await client.echo(payload, false);
      for (const message of [payload, payload]) onMessage(message);
    }
  };
  return { ended: repeat(), stop: () => stopping.abort() };
}

const LONG_CALL_BYTES = 3 * 1024 * 1024;
