/** Entry point of every process of the application suite. Its argument is a system or variant, and a request sets its role. */
import { deepStrictEqual } from 'node:assert';
import { type Burst, closedBurst, openBurst } from '../../harness/burst.js';
import { serveRequests } from '../../harness/child.js';
import { TRANSPORTS, useTransport, useTransportOf } from '../flotilla/transport.js';
import { countFullCollections } from './full-collections.js';
import { callWithImage, type ImageSide } from './images.js';
import { fillHeap } from './live-objects.js';
import { makeOrder } from './order.js';
import type { Client, Direction, Echo, Member, Stack } from './stack.js';
import { TokenSink } from './token-sink.js';
import { tokenSource } from './token-source.js';
import type { TokenSchedule } from './tokens.js';
import { VARIANTS } from './variants.js';

type Payload = { readonly items: number } | { readonly image: ImageSide };
export type Load = Payload & ({ readonly callers: number } | { readonly ratePerSecond: number });

const [configuration = ''] = process.argv.slice(2);
const variant = VARIANTS[configuration];
const system = variant?.of ?? configuration;
useTransportOf(system);
if (variant !== undefined) useTransport(variant.transport);
const { stack }: { stack: Stack } = await import(`./${system in TRANSPORTS ? 'flotilla' : system}.js`);
let client: Client;
let burst: Burst;
let sink: TokenSink;

serveRequests({
  startHub: (member: Member) => stack.startHub?.(member),
  startWorker: (member: Member) => stack.startWorker(member),
  startClient: async (member: Member) => {
    client = await stack.startClient(member);
    if (client.echo !== undefined) await checkEcho(client.echo);
  },
  fillHeap,
  run: async ({ load, durationMs }: { load: Load; durationMs: number }) => {
    const call = 'image' in load ? imageCall(load.image) : orderCall(load.items);
    burst = await ('callers' in load
      ? closedBurst(call, load.callers, durationMs)
      : openBurst(call, load.ratePerSecond, durationMs));
  },
  transfer: async ({ direction, sizeBytes }: { direction: Direction; sizeBytes: number }) => {
    const transfer = client[direction];
    if (transfer === undefined) throw new Error(`${system} has no ${direction}`);
    const startMs = performance.now();
    const receivedBytes = await transfer(sizeBytes);
    burst = { calls: 1, elapsedMs: performance.now() - startMs };
    if (receivedBytes !== sizeBytes) throw new Error(`the ${direction} moved ${receivedBytes} of ${sizeBytes} bytes`);
  },
  openTokens: async (streams: number) => {
    if (client.openTokens === undefined) throw new Error(`${system} has no token streams`);
    sink = await TokenSink.open(client.openTokens, streams);
  },
  emitTokens: (schedule: TokenSchedule) => tokenSource.emit(schedule),
  awaitTokens: (tokensPerStream: number) => sink.waitFor(tokensPerStream),
  endTokens: () => tokenSource.end(),
  closeTokens: () => sink.close(),
  // Separate requests, so that sending the latencies does not count as CPU time of the calls.
  result: () => burst,
  takeTokens: (schedule: TokenSchedule) => sink.take(schedule),
  fullCollections: countFullCollections(),
});

function orderCall(items: number): () => Promise<void> {
  const { echo } = client;
  if (echo === undefined) throw new Error(`${system} cannot send orders`);
  const order = makeOrder(items);
  return async () => {
    const reply = await echo(order);
    if (reply.items?.length !== items) throw new Error(`wrong reply: ${JSON.stringify(reply)}`);
  };
}

function imageCall(side: ImageSide): () => Promise<void> {
  const { images } = client;
  if (images === undefined) throw new Error(`${system} cannot send images`);
  return () => callWithImage(images, side);
}

/** A schema that omits a field would save its system work. Connect adds `$typeName` to its messages. */
async function checkEcho(echo: Echo): Promise<void> {
  const order = makeOrder(3);
  const reply = JSON.stringify(await echo(order), (key, value) => (key === '$typeName' ? undefined : value));
  deepStrictEqual(JSON.parse(reply), order);
}
