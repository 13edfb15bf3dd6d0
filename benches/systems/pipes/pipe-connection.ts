import type { Duplex } from 'node:stream';
import type { PeerIdentity, SocketAddress } from '../../../src/base/index.js';
import { systemClock } from '../../../src/system/index.js';
import {
  type Connection,
  type ConnectionHandler,
  type ConnectionState,
  SILENT_STREAM_HANDLER,
  type Stream,
  type StreamHandler,
  type TrafficClass,
} from '../../../src/transport/index.js';
import { FRAME } from './frames.js';
import { PipeStream } from './pipe-stream.js';

export interface PipeConnectionParts {
  readonly initiator: boolean;
  readonly local: SocketAddress;
  readonly remote: SocketAddress;
  /** The connection lasts as long as this pipe. */
  readonly first: Duplex;
  /** Opens a pipe for one stream. Without it, the streams that this side opens share the first pipe. */
  readonly openPipe?: (() => Duplex) | undefined;
}

/** A connection of a `PipeEndpoint`. */
export class PipeConnection implements Connection {
  readonly initiator: boolean;
  readonly local: SocketAddress;
  readonly remote: SocketAddress;
  readonly resumed = false;
  readonly earlyData = false;
  state: ConnectionState = 'connecting';
  peer: PeerIdentity | undefined;
  heardMs = systemClock.nowMs();
  handler: ConnectionHandler | undefined;
  private readonly parts: PipeConnectionParts;
  private readonly streams = new Map<number, PipeStream>();
  private opened = 0;

  constructor(parts: PipeConnectionParts) {
    this.parts = parts;
    this.initiator = parts.initiator;
    this.local = parts.local;
    this.remote = parts.remote;
    for (const event of ['end', 'error', 'close']) parts.first.on(event, () => this.end('peer', 'the pipe has ended'));
  }

  get unsentBytes(): number {
    let bytes = 0;
    for (const { out } of this.streams.values()) bytes += out.length;
    return bytes;
  }

  rttMs(): number {
    return 0;
  }

  openStream(trafficClass: TrafficClass, handler: StreamHandler, { unidirectional = false } = {}): Stream | undefined {
    if (this.state !== 'open') return undefined;
    // The two lowest bits mean the same as in QUIC.
    const id = 4 * this.opened++ + (unidirectional ? 2 : 0) + (this.initiator ? 0 : 1);
    const stream = this.add(id, true, this.parts.openPipe?.() ?? this.parts.first, handler);
    stream.setClass(trafficClass);
    return stream;
  }

  close(_code: number, reason: string): void {
    this.end('local', reason);
  }

  /** The hello of the peer has arrived. */
  open(peer: PeerIdentity): void {
    if (this.state !== 'connecting') return;
    this.peer = peer;
    this.state = 'open';
    this.handler?.onOpen(this);
  }

  receive(pipe: Duplex, type: number, streamId: number, value: number, body: Buffer): void {
    if (this.state !== 'open') return;
    this.heardMs = systemClock.nowMs();
    if (type === FRAME.open) {
      const stream = this.add(streamId, false, pipe, SILENT_STREAM_HANDLER);
      stream.setHandler(this.handler?.onStream(this, stream) ?? SILENT_STREAM_HANDLER);
    } else this.streams.get(streamId)?.receive(type, value, body);
  }

  private add(id: number, isOwn: boolean, pipe: Duplex, handler: StreamHandler): PipeStream {
    const stream = new PipeStream(id, isOwn, pipe, handler, () => {
      this.streams.delete(id);
      if (pipe !== this.parts.first) pipe.end();
    });
    this.streams.set(id, stream);
    return stream;
  }

  private end(by: 'local' | 'peer', message: string): void {
    if (this.state === 'closed') return;
    const wasOpen = this.state === 'open';
    this.state = 'closed';
    for (const stream of this.streams.values()) stream.abandon();
    this.streams.clear();
    this.parts.first.destroy();
    setImmediate(() => this.handler?.onClosed(this, { by, code: 0, message, reason: 'CONNECTION_LOST', wasOpen }));
  }
}
