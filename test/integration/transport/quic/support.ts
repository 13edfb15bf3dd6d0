import { type Clock, type NodeRole, silentLogger } from '../../../../src/base/index.js';
import { DevelopmentCa } from '../../../../src/certs/index.js';
import { freePorts } from '../../../../src/cli/supervise/free-ports.js';
import { ClassScheduler, createQuicEndpoint, type QuicEndpointOptions } from '../../../../src/node/standalone.js';
import { systemClock, systemRandom } from '../../../../src/system/index.js';
import type {
  CloseReason,
  Connection,
  ConnectionHandler,
  ConnectTarget,
  Stream,
  StreamHandler,
  TlsPem,
} from '../../../../src/transport/index.js';
import type { QuicConnection } from '../../../../src/transport/quic/connection/connection.js';
import type { QuicEndpoint } from '../../../../src/transport/quic/index.js';
import { skip } from '../../../support/skip.js';

export const ca = await DevelopmentCa.ephemeral();
export const rogueCa = await DevelopmentCa.ephemeral();

export async function pemFor(
  role: NodeRole,
  id: string,
  options: { authority?: DevelopmentCa; notBefore?: Date; notAfter?: Date } = {},
): Promise<TlsPem> {
  const { authority = ca, ...validity } = options;
  const issued = await authority.issue({ role, id, ...validity });
  return { ca: ca.certPem, cert: issued.certPem, key: issued.keyPem };
}

/** A node with this clock never considers itself starved of CPU, so a busy machine does not extend the grace of its handshakes. */
export function unstarvedClock(): Clock {
  const { schedulerTimes: _schedulerTimes, ...clock } = systemClock;
  return clock;
}

/**
 * A clock that stands still until the test advances it, so the age of a handshake does not depend on the machine's speed.
 * Timers still fire in real time.
 */
export function heldClock(): Clock & { passedMs: number } {
  const [startMs, startWallMs] = [systemClock.nowMs(), systemClock.wallMs()];
  const clock = {
    ...unstarvedClock(),
    passedMs: 0,
    nowMs: () => startMs + clock.passedMs,
    wallMs: () => startWallMs + clock.passedMs,
  };
  return clock;
}

const opened: QuicEndpoint[] = [];

/** An endpoint on loopback that `closeEndpoints` closes. */
export async function endpoint(
  role: NodeRole,
  id: string,
  options: Partial<QuicEndpointOptions> = {},
): Promise<QuicEndpoint> {
  const made = (await createQuicEndpoint({
    listen: { host: '127.0.0.1', port: 0 },
    tls: await pemFor(role, id),
    clock: systemClock,
    random: systemRandom,
    logger: silentLogger,
    scheduler: () => new ClassScheduler(),
    ...options,
  })) as QuicEndpoint;
  opened.push(made);
  return made;
}

export async function closeEndpoints(): Promise<void> {
  await Promise.all(opened.splice(0).map((made) => made.close()));
}

/** Ends an endpoint as if its process were killed, without notifying peers. */
export async function vanish(endpoint: QuicEndpoint): Promise<void> {
  opened.splice(opened.indexOf(endpoint), 1);
  for (const connection of endpoint.connections()) (connection as QuicConnection).abandon();
  await endpoint.socket.close();
}

/** Resolves once `holds()` is true; rejects with `what` after two minutes. */
export async function until(what: string, holds: () => boolean): Promise<void> {
  const deadline = performance.now() + 120_000;
  while (!holds()) {
    if (performance.now() > deadline) throw new Error(`waited two minutes for: ${what}`);
    await new Promise((resolve) => setTimeout(resolve, 2));
  }
}

export function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

/** Records what happens to one connection. */
export class Watched implements ConnectionHandler {
  connection: Connection | undefined;
  readonly opens: string[] = [];
  readonly streams: WatchedStream[] = [];
  closed: CloseReason | undefined;
  closedCount = 0;
  private readonly onNew: (stream: WatchedStream) => void;
  private readonly opening: (connection: Connection) => void;

  constructor(onNew: (stream: WatchedStream) => void = () => {}, opening: (connection: Connection) => void = () => {}) {
    this.onNew = onNew;
    this.opening = opening;
  }

  onOpen(connection: Connection): void {
    this.connection = connection;
    this.opens.push(connection.state);
    this.opening(connection);
  }

  onStream(_connection: Connection, stream: Stream): StreamHandler {
    const watched = new WatchedStream();
    watched.stream = stream;
    this.streams.push(watched);
    this.onNew(watched);
    return watched;
  }

  onClosed(_connection: Connection, reason: CloseReason): void {
    this.closed = reason;
    this.closedCount += 1;
  }

  async open(): Promise<Connection> {
    await until('the connection to open', () => this.connection?.state === 'open' || this.closed !== undefined);
    if (this.connection === undefined || this.closed !== undefined)
      throw new Error(`closed: ${JSON.stringify(this.closed)}`);
    return this.connection;
  }

  async end(): Promise<CloseReason> {
    await until('the connection to close', () => this.closed !== undefined);
    if (this.closed === undefined) throw new Error('not closed');
    return this.closed;
  }
}

/** Records what happens to one stream. */
export class WatchedStream implements StreamHandler {
  stream: Stream | undefined;
  readonly chunks: Buffer[] = [];
  size = 0;
  fin = false;
  resetCode: number | undefined;
  stoppedCode: number | undefined;
  drained = 0;
  keep = true;
  react: (watched: WatchedStream, data: Buffer, fin: boolean) => void = () => {};

  onData(data: Buffer, fin: boolean): void {
    if (this.keep) this.chunks.push(Buffer.from(data));
    this.size += data.length;
    if (fin) this.fin = true;
    this.react(this, data, fin);
  }

  onReset(code: number): void {
    this.resetCode = code;
  }

  onStopped(code: number): void {
    this.stoppedCode = code;
  }

  onDrained(): void {
    this.drained += 1;
  }

  text(): string {
    return Buffer.concat(this.chunks).toString();
  }
}

/** Makes a node listen and echo every stream. */
export function listenEcho(node: QuicEndpoint): Watched[] {
  return listen(node, (watched) => {
    watched.keep = false;
    watched.react = (own, data, fin) => {
      own.stream?.out.append(data);
      if (fin) own.stream?.end();
      else own.stream?.flush();
    };
  });
}

export function listen(
  node: QuicEndpoint,
  onStream: (stream: WatchedStream) => void = () => {},
  opening: (connection: Connection) => void = () => {},
): Watched[] {
  const accepted: Watched[] = [];
  node.listen(() => {
    const watched = new Watched(onStream, opening);
    accepted.push(watched);
    return watched;
  });
  return accepted;
}

export function connect(
  node: QuicEndpoint,
  to: QuicEndpoint,
  target: Partial<ConnectTarget> = {},
  opening: (connection: Connection) => void = () => {},
): Watched {
  const watched = new Watched(undefined, opening);
  watched.connection = node.connect({ address: to.address, role: to.identity.role, ...target }, watched);
  return watched;
}

export function openStream(connection: Connection, trafficClass: 'control' | 'data' | 'bulk' = 'data'): WatchedStream {
  const watched = new WatchedStream();
  watched.stream = connection.openStream(trafficClass, watched);
  if (watched.stream === undefined) throw new Error('the stream limit is reached');
  return watched;
}

export function write(watched: WatchedStream, data: string | Uint8Array, now = false): void {
  watched.stream?.out.append(typeof data === 'string' ? Buffer.from(data) : data);
  watched.stream?.flush(now);
}

/** One message round trip. */
export async function echo(connection: Connection, text: string): Promise<string> {
  const watched = openStream(connection);
  write(watched, text);
  watched.stream?.end();
  await until(`the echo of ${text}`, () => watched.fin);
  return watched.text();
}

/** A `before` hook for tests that need UDP GSO and GRO. */
export async function skipWithoutSegmentation(this: Mocha.Context): Promise<void> {
  const { segmentation } = await endpoint('client', 'c1');
  await closeEndpoints();
  if (segmentation !== 'on') skip(this, `segmentation offload is off: ${segmentation}`);
}

/** An address at which nobody listens. */
export async function unusedAddress(): Promise<{ host: string; port: number }> {
  const [port = 0] = await freePorts('127.0.0.1', 1);
  return { host: '127.0.0.1', port };
}
