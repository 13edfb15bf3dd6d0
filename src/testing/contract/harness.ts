import assert from 'node:assert/strict';
import type { PeerIdentity, SocketAddress } from '../../base/index.js';
import { performance, setTimeout } from '../../system/index.js';
import type {
  Connection,
  ConnectTarget,
  Endpoint,
  Stream,
  StreamEndpoint,
  TrafficClass,
} from '../../transport/index.js';
import { openRecorded, RecordingConnection, type RecordingStream } from './recording-handlers.js';

/** Two endpoints of the transport under test, with their properties. */
export interface TransportPair {
  /** The endpoint must not listen yet, and its role must not be `client`. */
  readonly server: TestedEndpoint;
  readonly client: TestedEndpoint;
  readonly serverIdentity: PeerIdentity;
  readonly clientIdentity: PeerIdentity;
  /**
   * Number of streams of each kind that the server grants. It must be 8 to 200, so that tests reach the limit quickly.
   */
  readonly streamsMax: number;
  /** Maximum number of unread bytes on one stream, including those in flight; at most 8 MiB. */
  readonly streamWindowBytes: number;
  /** Bytes that a receiver may buffer beyond the window before delivering them to its handler. Default 0. */
  readonly aheadBytesMax?: number;
  /** An address at which no endpoint listens. Attempts to connect there must fail within a few seconds. */
  readonly closedAddress: SocketAddress;
  /** Advances time a little. The suite calls it repeatedly while it waits. Default: 1 ms of real time. */
  readonly pass?: () => Promise<void>;
  /** The time that `pass` advances, in milliseconds. Default: real time. */
  readonly nowMs?: () => number;
  /** Closes both endpoints and releases their resources. Called once after each test. */
  close(): Promise<void>;
}

/** A transport may lack datagrams; see `TransportLacks`. */
type TestedEndpoint = StreamEndpoint & Partial<Pick<Endpoint, 'datagrams'>>;

/** With `timeouts`, both endpoints use those of them that the transport has. */
export type MakePair = (timeouts?: ShortTimeouts) => Promise<TransportPair>;

/** Transport options, shortened so that a test can outlast them. */
export interface ShortTimeouts {
  readonly idleTimeoutMs: number;
  readonly handshakeTimeoutMs: number;
  /** 0 disables keep-alives. */
  readonly keepAliveMs: number;
}

/** A stream that the test opened, together with the events that its handler received. */
export type OpenedStream = RecordingStream & { readonly stream: Stream };

/** Helpers for the tests of the suite: they open connections with recording handlers, and wait for conditions. */
export class ContractHarness {
  /** Handlers of the connections that the server accepted, oldest first. */
  readonly accepted: RecordingConnection[] = [];
  /** Handlers of the connections that the client opened, oldest first. */
  readonly dialled: RecordingConnection[] = [];
  /** Called on the server for each stream that the client opens. */
  serve: RecordingConnection['serve'];
  readonly pair: TransportPair;
  /** The longest step of a wait so far, which shows how long this process has stalled. */
  longestPassMs = 0;
  private passedMs: number | undefined;

  constructor(pair: TransportPair) {
    this.pair = pair;
  }

  get target(): ConnectTarget {
    const { server, serverIdentity } = this.pair;
    return { address: server.address, role: serverIdentity.role, id: serverIdentity.id };
  }

  nowMs(): number {
    return this.pair.nowMs?.() ?? performance.now();
  }

  listen(): void {
    this.pair.server.listen(() => {
      const handler = new RecordingConnection();
      handler.serve = (stream, connection) => this.serve?.(stream, connection);
      this.accepted.push(handler);
      return handler;
    });
  }

  dial(target: Partial<ConnectTarget> = {}, opened?: (connection: Connection) => void): Dialled {
    const handler = new RecordingConnection();
    handler.opened = opened;
    this.dialled.push(handler);
    const connection = this.pair.client.connect({ ...this.target, ...target }, handler);
    return { connection, handler };
  }

  /** Connects the client to the server, and waits until the connection is open on both sides. */
  async open(): Promise<Dialled & { readonly server: RecordingConnection; readonly serverConnection: Connection }> {
    if (this.accepted.length === 0) this.listen();
    const before = this.accepted.length;
    const dialled = this.dial();
    await this.until('both sides are open', () => {
      assert.deepEqual(dialled.handler.closes, []);
      return dialled.connection.state === 'open' && this.accepted[before]?.connection !== undefined;
    });
    const server = defined(this.accepted[before], 'an accepted connection');
    return { ...dialled, server, serverConnection: defined(server.connection, 'an open connection') };
  }

  /** Waits until a condition holds. The test fails when that takes longer than `WAIT_MS_MAX`. */
  async until(what: string, holds: () => boolean): Promise<void> {
    const deadlineMs = performance.now() + WAIT_MS_MAX;
    while (!holds()) {
      if (performance.now() > deadlineMs) assert.fail(`timed out after ${WAIT_MS_MAX} ms waiting until ${what}`);
      await this.pass();
    }
  }

  /** Waits long enough that an event that must not happen would have happened. */
  async linger(): Promise<void> {
    for (let step = 0; step < LINGER_STEPS; step += 1) await this.pass();
  }

  /** Waits until a number stops changing. */
  async untilSteady(value: () => number): Promise<void> {
    for (let before = Number.NaN; before !== value();) {
      before = value();
      await this.linger();
    }
  }

  async close(): Promise<void> {
    await this.pair.close();
    const handlers = [...this.accepted, ...this.dialled];
    const violations = handlers.flatMap(({ streams }) => streams.flatMap((stream) => stream.violations));
    assert.deepEqual(violations, []);
    for (const { closes } of handlers) assert.ok(closes.length <= 1, 'onClosed comes once');
  }

  private async pass(): Promise<void> {
    const sinceMs = this.passedMs ?? this.nowMs();
    await (this.pair.pass?.() ?? new Promise((resolve) => setTimeout(resolve, 1)));
    this.passedMs = this.nowMs();
    this.longestPassMs = Math.max(this.longestPassMs, this.passedMs - sinceMs);
  }
}

export interface Dialled {
  readonly connection: Connection;
  readonly handler: RecordingConnection;
}

/** Opens a stream. The test fails when the peer does not grant it. */
export function opened(
  connection: Connection,
  trafficClass: TrafficClass = 'data',
  options?: { readonly unidirectional?: boolean },
): OpenedStream {
  return defined(openRecorded(connection, trafficClass, options), 'the peer grants a stream');
}

export function defined<T>(value: T | undefined, what: string): T {
  assert.ok(value !== undefined, what);
  return value;
}

/** Sends all received data back, and ends the stream when the other side does. */
export function echo(stream: RecordingStream): void {
  stream.react = (data, fin) => {
    stream.stream?.out.append(data);
    if (fin) stream.stream?.end();
    else stream.stream?.flush();
  };
}

const WAIT_MS_MAX = 15_000;
const LINGER_STEPS = 30;
