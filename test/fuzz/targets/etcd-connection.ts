import { EventEmitter } from 'node:events';
import type { Socket } from 'node:net';
import { unary } from '../../../src/etcd/grpc/method.js';
import { GrpcServer } from '../../../src/etcd/grpc/server.js';
import { GrpcError, STATUS } from '../../../src/etcd/grpc/status.js';
import { Http2Connection } from '../../../src/etcd/http2/connection.js';
import { FLAG, FRAME, frameOf, PREFACE, settingsFrame, uint32 } from '../../../src/etcd/http2/frame.js';
import { encodeHeaders } from '../../../src/etcd/http2/header-encoder.js';
import { ClientMemory } from '../../../src/etcd/memory.js';
import { PutRequest, PutResponse } from '../../../src/etcd/messages.js';
import { ChunkScheduler, systemClock } from '../../../src/system/index.js';

/** A socket that keeps nothing. */
class Sink extends EventEmitter {
  readonly writable = true;
  readonly writableLength = 0;
  destroyed = false;
  setNoDelay(): void {}
  setKeepAlive(): void {}
  pause(): void {}
  resume(): void {}
  cork(): void {}
  uncork(): void {}
  write(): boolean {
    return true;
  }
  end(): void {}
  destroySoon(): void {
    this.destroyed = true;
  }
  destroy(): void {
    this.destroyed = true;
  }
}

const memory = new ClientMemory({ bytes: () => 0, byUser: () => [] }).of('peer');
const server = new GrpcServer({
  methods: { '/put': unary(PutRequest, PutResponse, () => ({})) },
  messageBytesMax: 1_000,
  memoryOf: () => memory,
  onLeaderLost: () => () => undefined,
  onDenied: () => undefined,
  errorOf: () => new GrpcError(STATUS.unknown, 'unknown'),
});

export function seeds(): Uint8Array[] {
  const headers = encodeHeaders([
    [':method', 'POST'],
    [':scheme', 'http'],
    [':path', '/put'],
    ['content-type', 'application/grpc'],
  ]);
  return [
    Buffer.concat([
      settingsFrame([[4, 100_000]]),
      frameOf(FRAME.headers, FLAG.endHeaders, 1, headers),
      frameOf(FRAME.data, FLAG.endStream, 1, Buffer.from([0, 0, 0, 0, 3, 10, 1, 97])),
      frameOf(FRAME.windowUpdate, 0, 0, uint32(1_000)),
      frameOf(FRAME.ping, 0, 0, Buffer.alloc(8)),
      frameOf(FRAME.reset, 0, 1, uint32(8)),
    ]),
  ];
}

export function fuzz(data: Buffer): void {
  const socket = new Sink();
  const clock = { ...systemClock, nowMs: () => 0 };
  new Http2Connection(socket as unknown as Socket, server.callsOf('user'), clock, new ChunkScheduler(clock));
  socket.emit('data', PREFACE);
  socket.emit('data', data.subarray(0, data.length >>> 1));
  if (!socket.destroyed) socket.emit('data', data.subarray(data.length >>> 1));
  socket.emit('close');
}
