import { once } from 'node:events';
import http2 from 'node:http2';
import { BENCH_SERVER_NAME, type Hosts, type MessageStream, type TlsMaterial, type TransferClient } from '../types.js';
import { FRAME_HEADER_BYTES, SESSION_WINDOW_BYTES, STREAM_WINDOW_BYTES } from './settings.js';

/** Connects with one session of node:http2, which opens a stream for each call. There is no framework on top. */
export async function connect(
  port: number,
  tls: TlsMaterial,
  { host = '127.0.0.1' }: Hosts = {},
): Promise<TransferClient> {
  const session = http2.connect(`https://${host}:${port}`, {
    ca: tls.ca,
    cert: tls.cert,
    key: tls.key,
    servername: BENCH_SERVER_NAME,
    settings: { initialWindowSize: STREAM_WINDOW_BYTES, enablePush: false },
  });
  await Promise.all([once(session, 'connect'), once(session, 'remoteSettings')]);
  session.setLocalWindowSize(SESSION_WINDOW_BYTES);
  return {
    echo: (payload) => echo(session, payload),
    openStream: (messageBytes, onMessage) => listen(session.request({ ':path': `/stream/${messageBytes}` }), onMessage),
    upload: (messageBytes, onMessage) =>
      send(session.request({ ':method': 'POST', ':path': '/sink' }), Buffer.alloc(messageBytes, 0x61), onMessage),
  };
}

function send(
  stream: http2.ClientHttp2Stream,
  message: Buffer,
  onMessage: (message: Uint8Array) => void,
): MessageStream {
  const ended = new Promise<void>((resolve, reject) => {
    stream.on('error', reject);
    stream.on('close', resolve);
  });
  let stopped = false;
  const next = (): void => {
    if (stopped) return;
    onMessage(message);
    stream.write(message, next);
  };
  // Two messages are always in flight, so that the connection is never idle.
  next();
  next();
  return {
    ended,
    stop: () => {
      stopped = true;
      stream.close(http2.constants.NGHTTP2_CANCEL);
    },
  };
}

function echo(session: http2.ClientHttp2Session, payload: Uint8Array): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const stream = session.request({ ':method': 'POST', ':path': '/echo' });
    const chunks: Buffer[] = [];
    stream.on('data', (chunk: Buffer) => chunks.push(chunk));
    stream.on('end', () => resolve(chunks.length === 1 && chunks[0] !== undefined ? chunks[0] : Buffer.concat(chunks)));
    stream.on('error', reject);
    stream.end(payload);
  });
}

function listen(stream: http2.ClientHttp2Stream, onMessage: (message: Uint8Array) => void): MessageStream {
  let parts: Buffer[] = [];
  let partsBytes = 0;
  /** The parts are joined only when they are enough for a frame, so that a large message is copied once. */
  let neededBytes = FRAME_HEADER_BYTES;
  const onData = (chunk: Buffer) => {
    parts.push(chunk);
    partsBytes += chunk.length;
    if (partsBytes < neededBytes) return;
    const bytes = parts.length === 1 ? chunk : Buffer.concat(parts, partsBytes);
    let at = 0;
    for (;;) {
      neededBytes = FRAME_HEADER_BYTES + (bytes.length - at < FRAME_HEADER_BYTES ? 0 : bytes.readUInt32LE(at));
      if (at + neededBytes > bytes.length) break;
      onMessage(bytes.subarray(at + FRAME_HEADER_BYTES, at + neededBytes));
      at += neededBytes;
    }
    partsBytes = bytes.length - at;
    parts = partsBytes === 0 ? [] : [bytes.subarray(at)];
  };
  const ended = new Promise<void>((resolve, reject) => {
    stream.on('data', onData);
    stream.on('error', reject);
    stream.on('close', resolve);
  });
  return { ended, stop: () => stream.close(http2.constants.NGHTTP2_CANCEL) };
}
