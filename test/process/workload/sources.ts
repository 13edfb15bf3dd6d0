/** The kinds of sources that programs pass to a call, or return from a handler. Each works with `pipeline`. */
import { spawn } from 'node:child_process';
import { createHash, randomUUID } from 'node:crypto';
import { on, once } from 'node:events';
import { createReadStream, writeFileSync } from 'node:fs';
import { createServer, type IncomingMessage, request, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { PassThrough, pipeline, Readable, Stream } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { createGunzip, createGzip } from 'node:zlib';
import { reopenable } from '../../../src/index.js';

/** Each function prepares a source, in which nothing flows before `open`. "Watched" means that it has a `data` listener. */
export const SOURCES = {
  array: ({ chunks }) => ({ open: () => chunks }),
  generator: ({ chunks }) => ({ open: () => generate(chunks) }),
  'async generator': ({ chunks }) => ({ open: () => relay(chunks) }),
  'Readable.from': ({ chunks }) => ({ open: () => Readable.from(chunks) }),
  file: (content) => ({ open: () => content.file() }),
  'watched file': (content) => ({ open: () => content.watch(content.file()) }),
  'file watched after the call': (content) => {
    const file = content.file();
    return { open: () => file, afterCall: () => content.watch(file) };
  },
  'file piped to a hash': (content) => ({ open: () => content.hash(content.file()) }),
  'watched PassThrough': (content) => ({
    open: () => pipeline(content.file(), content.watch(new PassThrough()), ignore),
  }),
  'gzip and gunzip': (content) => ({ open: () => content.file().pipe(createGzip()).pipe(createGunzip()) }),
  // When a child exits, Node.js discards the output that nothing is reading.
  'child process': (content) => ({ open: () => spawn('cat', [content.save()]).stdout }),
  'stream from a child process': (content) => ({ open: () => Readable.from(spawn('cat', [content.save()]).stdout) }),
  'generator around a child process': (content) => ({ open: () => relay(spawn('cat', [content.save()]).stdout) }),
  'watched HTTP request': async (content) => {
    const incoming = await receiveRequest(content.bytes);
    return { open: () => content.watch(incoming) };
  },
  'fetch body': async ({ bytes }) => {
    const server = createServer((_request, response) => response.setHeader('connection', 'close').end(bytes));
    const response = await fetch(await listenOnce(server));
    return { open: () => response.body! };
  },
  'web stream': (content) => ({ open: () => Readable.toWeb(content.file()) }),
  readline: (content) => {
    const path = content.save(content.chunks.map((chunk) => `${Buffer.from(chunk).toString('base64')}\n`).join(''));
    return { open: () => createInterface(createReadStream(path)) };
  },
  'events.on': (content) => ({ open: () => on(content.file(), 'data', { close: ['end'] }) }),
  // The call may abandon a file and open another, so this listener is not checked.
  'reopenable watched file': (content) => ({ open: () => reopenable(() => content.file().on('data', ignore)) }),
  'composed watched file': (content) => ({ open: () => content.watch(content.file()).compose(relay) }),
  'mapped watched file': (content) => ({ open: () => content.watch(content.file()).map((chunk) => chunk) }),
  'legacy stream': (content) => ({ open: () => legacyStream(content.file()) }),
} satisfies Record<string, (content: Content) => Source | Promise<Source>>;

export type SourceKind = keyof typeof SOURCES;

export interface Source {
  /** Returns the messages, which must be passed on synchronously. */
  open(): object;
  /** Runs right after they have been passed on. */
  afterCall?(): void;
}

/** The payload of a source's message. `readline` yields lines, and `events.on` yields the arguments of each event. */
export function bytesOf(message: Uint8Array | string | [Uint8Array]): Uint8Array {
  if (typeof message === 'string') return Buffer.from(message, 'base64');
  return Array.isArray(message) ? message[0] : message;
}

/** What a source must deliver, both to the call and to the program's own consumers. */
export class Content {
  readonly chunks: readonly Uint8Array[];
  readonly bytes: Buffer;
  /** Resolves when the listener or the hash has reached the end, to whether it has received exactly `bytes`. */
  observed: Promise<boolean> = Promise.resolve(true);
  private readonly dir: string;

  /** @param dir a temporary directory */
  constructor(chunks: readonly Uint8Array[], dir: string) {
    this.chunks = chunks;
    this.bytes = Buffer.concat(chunks);
    this.dir = dir;
  }

  /** Returns the path of a new file. */
  save(data: Buffer | string = this.bytes): string {
    const path = join(this.dir, randomUUID());
    writeFileSync(path, data);
    return path;
  }

  file(): Readable {
    return createReadStream(this.save());
  }

  watch<T extends Readable>(stream: T): T {
    const seen: Buffer[] = [];
    stream.on('data', (chunk: Buffer) => seen.push(chunk));
    this.observed = new Promise((resolve) => stream.on('end', () => resolve(this.bytes.equals(Buffer.concat(seen)))));
    return stream;
  }

  hash(stream: Readable): Readable {
    const expected = createHash('sha256').update(this.bytes).digest();
    this.observed = buffer(stream.pipe(createHash('sha256'))).then((digest) => digest.equals(expected));
    return stream;
  }
}

function* generate(chunks: Iterable<Uint8Array>): Generator<Uint8Array> {
  yield* chunks;
}

async function* relay(chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  yield* chunks;
}

/** Like the streams of the package `through`, it flows from the start, and has neither `read` nor an async iterator. */
function legacyStream(file: Readable): Stream {
  const stream = Object.assign(new Stream(), {
    readable: true,
    pause: () => void file.pause(),
    resume: () => void file.resume(),
    destroy: () => void file.destroy(),
  });
  for (const event of ['data', 'end', 'error', 'close']) file.on(event, (value) => stream.emit(event, value));
  return stream;
}

/** Posts `body` to a new server, and returns the request as the server receives it. */
async function receiveRequest(body: Buffer): Promise<IncomingMessage> {
  const server = createServer();
  request(await listenOnce(server), { method: 'POST', agent: false })
    .on('error', ignore)
    .end(body);
  const [incoming, response] = (await once(server, 'request')) as [IncomingMessage, ServerResponse];
  return incoming.on('end', () => response.end());
}

/** Returns the server's URL. The server closes with its first connection. */
async function listenOnce(server: Server): Promise<string> {
  server.once('connection', (socket) => socket.on('close', () => server.close()));
  await once(server.listen(0, '127.0.0.1').unref(), 'listening');
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** The reader of a source receives its errors. */
function ignore(): void {}
