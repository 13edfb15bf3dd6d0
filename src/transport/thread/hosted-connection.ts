import type { Connection, ConnectionHandler, Stream, StreamHandler } from '../connection.js';
import type { EndpointHost } from './endpoint-host.js';
import { HostedStream } from './hosted-stream.js';
import type { ConnectionStatus, StreamOrder, ThreadEvent } from './messages.js';

/** A connection in the thread, whose user is a `ThreadConnection` in the main thread. */
export class HostedConnection implements ConnectionHandler {
  readonly number: number;
  connection: Connection | undefined;
  readonly host: EndpointHost;
  private readonly streams = new Map<number, HostedStream>();
  private readonly held = new Set<HostedStream>();
  private unreadBytes = 0;
  private readonly opened = { bidirectional: 0, unidirectional: 0 };
  /** What `tellStatus` has told last. */
  private told = '';

  constructor(host: EndpointHost, number: number) {
    this.host = host;
    this.number = number;
  }

  onOpen(connection: Connection): void {
    this.connection = connection;
    const type = connection.initiator ? 'opened' : 'accepted';
    this.host.emit({ type, connection: this.number, state: this.status(connection), remote: connection.remote });
  }

  onStream(_connection: Connection, stream: Stream): StreamHandler {
    this.host.emit({ type: 'stream', connection: this.number, stream: stream.id });
    return this.add(stream.id, stream);
  }

  onClosed(_connection: Connection, reason: Parameters<ConnectionHandler['onClosed']>[1]): void {
    this.host.emit({ type: 'closed', connection: this.number, reason });
    this.host.forget(this);
  }

  close(code: number, reason: string): void {
    this.connection?.close(code, reason);
  }

  carryOut(order: StreamOrder): void {
    if (order.type === 'open') this.open(order);
    else if (order.type === 'forget') this.forget(order.stream);
    else this.streams.get(order.stream)?.carryOut(order);
  }

  tellStatus(): void {
    const { connection } = this;
    if (connection?.state !== 'open') return;
    const status = this.status(connection);
    const changing = `${status.heardMs} ${status.bidirectionalMax} ${status.unidirectionalMax}`;
    if (changing !== this.told) this.host.emit({ type: 'status', connection: this.number, state: status });
    this.told = changing;
  }

  /** Counts bytes on their way to the main thread, or those that have arrived with a negative number. */
  countUnread(bytes: number): void {
    this.unreadBytes += bytes;
    if (this.held.size === 0 || this.unreadBytes > CONNECTION_UNREAD_BYTES_MAX / 2) return;
    const held = [...this.held];
    this.held.clear();
    for (const stream of held) stream.resumeIfRead();
  }

  /** Whether the stream has to wait until the main thread has read more of this connection. */
  holds(stream: HostedStream): boolean {
    if (this.unreadBytes < CONNECTION_UNREAD_BYTES_MAX) return false;
    this.held.add(stream);
    return true;
  }

  emit(event: WithoutConnection<ThreadEvent>): void {
    this.host.emit({ ...event, connection: this.number } as ThreadEvent);
  }

  private forget(id: number): void {
    const stream = this.streams.get(id);
    if (stream === undefined) return;
    this.streams.delete(id);
    this.held.delete(stream);
    this.countUnread(-stream.unreadBytes);
  }

  private open({ stream: id, trafficClass, unidirectional }: Extract<StreamOrder, { readonly type: 'open' }>): void {
    const hosted = this.add(id, undefined);
    hosted.attach(this.connection?.openStream(trafficClass, hosted, { unidirectional }));
    this.opened[unidirectional ? 'unidirectional' : 'bidirectional'] += 1;
  }

  private add(id: number, stream: Stream | undefined): HostedStream {
    const hosted = new HostedStream(this, id);
    hosted.attach(stream);
    this.streams.set(id, hosted);
    return hosted;
  }

  private status(connection: Connection): ConnectionStatus {
    const left = connection.streamsLeft?.() ?? { bidirectional: 0, unidirectional: 0 };
    return {
      peer: connection.peer,
      resumed: connection.resumed,
      heardMs: connection.heardMs,
      rttMs: connection.rttMs(),
      bidirectionalMax: this.opened.bidirectional + left.bidirectional,
      unidirectionalMax: this.opened.unidirectional + left.unidirectional,
    };
  }
}

type WithoutConnection<Event> = Event extends unknown ? Omit<Event, 'connection'> : never;

/** What the streams of a connection may have on its way to their handlers in the main thread. Then the peer has to wait. */
const CONNECTION_UNREAD_BYTES_MAX = 16 * 1024 * 1024;
