import { Duplex } from 'node:stream';
import {
  type Connection,
  type ConnectionHandler,
  SILENT_STREAM_HANDLER,
  type Stream,
  type StreamEndpoint,
} from '../../../src/transport/index.js';
import type { Carrier } from './carrier.js';

/** The only pipe is one stream of a QUIC connection of `endpoint`. */
export function quicCarrier(endpoint: StreamEndpoint): Carrier {
  return {
    hasManyPipes: false,
    listen: (_port, onPipe) => {
      endpoint.listen((connection) => {
        const pipe = new QuicPipe();
        pipe.on('close', () => connection.close(0, 'the pipe is closed'));
        onPipe(pipe);
        return pipe;
      });
      return Promise.resolve({ port: endpoint.address.port, close: () => undefined });
    },
    dial: (target) => {
      const pipe = new QuicPipe();
      const connection = endpoint.connect({ ...target, earlyData: false }, pipe);
      return { openPipe: () => pipe, close: () => connection.close(0, 'the pipe is closed') };
    },
  };
}

class QuicPipe extends Duplex implements ConnectionHandler {
  private stream: Stream | undefined;
  private readonly early: Buffer[] = [];
  private readonly handler = { ...SILENT_STREAM_HANDLER, onData: (data: Buffer) => void this.push(Buffer.from(data)) };

  onOpen(connection: Connection): void {
    if (!connection.initiator) return;
    this.stream = connection.openStream('data', this.handler);
    for (const chunk of this.early.splice(0)) this.send(chunk);
  }

  onStream(_connection: Connection, stream: Stream) {
    this.stream = stream;
    return this.handler;
  }

  onClosed(): void {
    this.destroy();
  }

  override _read(): void {}

  override _write(chunk: Buffer, _encoding: string, done: () => void): void {
    this.send(chunk);
    done();
  }

  private send(chunk: Buffer): void {
    if (this.stream === undefined) this.early.push(chunk);
    this.stream?.out.append(chunk);
    this.stream?.flush(true);
  }
}
