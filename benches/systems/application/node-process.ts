/** Entry point of every process of a `Deployment`. Its argument is a system or variant, and a request sets its role. */
import { deepStrictEqual } from 'node:assert';
import { type Burst, closedBurst, openBurst } from '../../harness/burst.js';
import { serveRequests } from '../../harness/child.js';
import { TRANSPORTS, useTransport, useTransportOf } from '../flotilla/transport.js';
import { countFullCollections } from './full-collections.js';
import { callWithImage, type ImageSide } from './images.js';
import { fillHeap } from './live-objects.js';
import { type Message, makeNested, makeOrder } from './order.js';
import type { Client, Direction, Echo, EchoMethod, Member, Stack, TokenFlow } from './stack.js';
import { TokenSink } from './token-sink.js';
import { tokenSource } from './token-source.js';
import type { TokenSchedule } from './tokens.js';
import { VARIANTS } from './variants.js';

/** Without `method`, a plain call. */
export type EchoPayload = { readonly items: number; readonly method?: EchoMethod; readonly isNested?: boolean };
export type StreamPayload = { readonly stream: Direction | TokenFlow; readonly count: number };
type Payload = EchoPayload | StreamPayload | { readonly image: ImageSide };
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
  startFront: async (member: Member) => (await import('./fronts.js')).startFront(member),
  startClient: async (member: Member) => {
    client = await (member.front === undefined ? stack : await import('./front-client.js')).startClient(member);
    if (client.echo !== undefined) await checkEcho({ items: 3 });
  },
  checkEcho,
  fillHeap,
  run: async ({ load, durationMs }: { load: Load; durationMs: number }) => {
    const call = callOf(load);
    burst = await ('callers' in load
      ? closedBurst(call, load.callers, durationMs)
      : openBurst(call, load.ratePerSecond, durationMs));
  },
  transfer: async ({ direction, sizeBytes }: { direction: Direction; sizeBytes: number }) => {
    const startMs = performance.now();
    await streamCall({ stream: direction, count: sizeBytes })();
    burst = { calls: 1, elapsedMs: performance.now() - startMs };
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

function callOf(payload: Payload): () => Promise<void> {
  if ('image' in payload) return imageCall(payload.image);
  return 'stream' in payload ? streamCall(payload) : echoCall(payload);
}

function echoOf({ items, method, isNested }: EchoPayload): { echo: Echo<Message>; message: Message } {
  const echo = method === undefined ? (client.echo as Echo<Message> | undefined) : client.echoes?.[method];
  if (echo === undefined) throw new Error(`${system} has no ${method ?? 'plain'} echo`);
  return { echo, message: isNested ? makeNested(items) : makeOrder(items) };
}

function echoCall(payload: EchoPayload): () => Promise<void> {
  const { echo, message } = echoOf(payload);
  return async () => {
    const reply = await echo(message);
    if (reply.items?.length !== message.items.length) throw new Error(`wrong reply: ${JSON.stringify(reply)}`);
  };
}

function streamCall({ stream, count }: StreamPayload): () => Promise<void> {
  const transfer = client[stream];
  if (transfer === undefined) throw new Error(`${system} has no ${stream}`);
  return async () => {
    const received = await transfer(count);
    if (received !== count) throw new Error(`the receiver of ${stream} counted ${received} instead of ${count}`);
  };
}

function imageCall(side: ImageSide): () => Promise<void> {
  const { images } = client;
  if (images === undefined) throw new Error(`${system} cannot send images`);
  return () => callWithImage(images, side);
}

/** A schema that omits a field would save its system work. Connect adds `$typeName` to its messages. */
async function checkEcho(payload: EchoPayload): Promise<void> {
  const { echo, message } = echoOf(payload);
  const reply = JSON.stringify(await echo(message), (key, value) => (key === '$typeName' ? undefined : value));
  deepStrictEqual(JSON.parse(reply), message);
}
