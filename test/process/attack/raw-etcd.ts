import { connect, type Socket } from 'node:net';
import type { SocketAddress } from '../../../src/base/index.js';
import { FLAG, FRAME, FRAME_BYTES, frameOf, PREFACE, settingsFrame, uint32 } from '../../../src/etcd/http2/frame.js';
import { encodeHeaders } from '../../../src/etcd/http2/header-encoder.js';

/** A hostile etcd client that writes requests as fast as it can and may ignore the responses. */
export class RawEtcd {
  /** Bytes that the server has sent. */
  receivedBytes = 0;
  /** The data that the server has sent recently. */
  recent = '';
  isClosed = false;
  readonly socket: Socket;
  private stream = -1;

  private constructor(socket: Socket) {
    this.socket = socket;
    socket.on('error', () => undefined);
    socket.on('close', () => {
      this.isClosed = true;
    });
    socket.on('data', (bytes) => {
      this.receivedBytes += bytes.length;
      this.recent = (this.recent + bytes.toString('latin1')).slice(-RECENT_BYTES);
    });
  }

  static async connect({ host, port }: SocketAddress): Promise<RawEtcd> {
    const socket = connect({ host, port });
    await new Promise((resolve) => socket.once('connect', resolve));
    const client = new RawEtcd(socket);
    // The server may send as much as it can.
    const settings = settingsFrame([[WINDOW_SETTING, WINDOW_BYTES]]);
    const window = frameOf(FRAME.windowUpdate, 0, 0, uint32(WINDOW_BYTES - 65_535));
    socket.write(Buffer.concat([PREFACE, settings, window]));
    return client;
  }

  /** Begins a call, such as `KV/Range` or `/v3lockpb.Lock/Lock`, with some requests. */
  call(path: string, requests: readonly Buffer[], isEnd = true): void {
    this.stream += 2;
    const { stream } = this;
    const headers = encodeHeaders([
      [':method', 'POST'],
      [':scheme', 'http'],
      [':path', path.startsWith('/') ? path : `/etcdserverpb.${path}`],
      ['content-type', 'application/grpc'],
      ['te', 'trailers'],
    ]);
    const frames = [frameOf(FRAME.headers, FLAG.endHeaders, stream, headers)];
    const bytes = Buffer.concat(requests.flatMap((request) => [Buffer.from([0]), uint32(request.length), request]));
    for (let at = 0; at < bytes.length; at += FRAME_BYTES) {
      frames.push(frameOf(FRAME.data, 0, stream, bytes.subarray(at, at + FRAME_BYTES)));
    }
    if (isEnd) frames.push(frameOf(FRAME.data, FLAG.endStream, stream, Buffer.alloc(0)));
    this.socket.write(Buffer.concat(frames));
  }

  close(): void {
    this.socket.destroy();
  }
}

const WINDOW_SETTING = 4;
const WINDOW_BYTES = 2 ** 30;
const RECENT_BYTES = 4_096;
