/** A runner's end of the connection to its worker. A handler can use it while it blocks the event loop. */
import { readlinkSync, readSync, writeSync } from 'node:fs';
import { Socket } from 'node:net';
import { basename } from 'node:path';
import { type MessagePort, receiveMessageOnPort } from 'node:worker_threads';
import { encodeFrame, FrameReader, type FromRunner, type Link, postTo, SHARED, type ToRunner } from './messages.js';
import { type KillScope, killTree } from './process-tree.js';

export interface ThreadData {
  readonly module: string;
  readonly port: MessagePort;
  /** Indexed by `SHARED`. */
  readonly shared: Int32Array;
  /** Shared by the threads of all pools; see `probeStack`. */
  readonly flagLock: Int32Array;
}

export function linkOfThread({ port, shared }: ThreadData, receive: (message: ToRunner) => void): Link<FromRunner> {
  try {
    Atomics.store(shared, SHARED.systemThreadId, Number(basename(readlinkSync('/proc/thread-self'))));
  } catch {
    // Not Linux.
  }
  port.on('message', receive);
  let seen = 0;
  return {
    post: (message) => postTo(port, message),
    poll(waits) {
      if (waits) Atomics.wait(shared, SHARED.posted, seen);
      const posted = Atomics.load(shared, SHARED.posted);
      if (posted === seen) return;
      seen = posted;
      for (let next = receiveMessageOnPort(port); next; next = receiveMessageOnPort(port)) receive(next.message);
    },
  };
}

export function linkOfProcess(scope: KillScope, receive: (message: ToRunner) => void): Link<FromRunner> {
  // A service manager signals all processes of a unit, and the worker needs this one until it has drained.
  for (const signal of ['SIGTERM', 'SIGINT']) process.on(signal, () => undefined);
  const onWorkerGone = (): void => killTree(process.pid, scope);
  const frames = new FrameReader(receive);
  const buffer = Buffer.allocUnsafe(READ_BYTES);
  const callback = (sizeBytes: number): boolean => {
    frames.push(Buffer.from(buffer.subarray(0, sizeBytes)));
    return true;
  };
  // With `onread`, the socket buffers nothing that a synchronous read could overtake.
  const socket = new Socket({ fd: INPUT_FD, writable: false, onread: { buffer, callback } });
  socket.on('error', onWorkerGone).on('end', onWorkerGone).resume();
  const { _handle: pipe } = socket as unknown as { _handle: { setBlocking(blocks: boolean): void } };
  let polledMs = 0;
  return {
    post(message) {
      const frame = encodeFrame(message);
      for (let at = 0; at < frame.length;) at += writeSync(OUTPUT_FD, frame, at);
    },
    poll(waits) {
      // Reading an empty pipe is too slow for an inner loop, and on Windows it always blocks.
      if (!waits && (performance.now() - polledMs < POLL_MS || process.platform === 'win32')) return;
      polledMs = performance.now();
      let sizeBytes = 0;
      try {
        if (waits) pipe.setBlocking(true);
        sizeBytes = readSync(INPUT_FD, buffer);
      } catch (error) {
        if (['EAGAIN', 'EINTR'].includes((error as NodeJS.ErrnoException).code ?? '')) return;
      } finally {
        if (waits) pipe.setBlocking(false);
      }
      if (sizeBytes === 0) onWorkerGone();
      else callback(sizeBytes);
    },
  };
}

const INPUT_FD = 3;
const OUTPUT_FD = 4;
const READ_BYTES = 256 * 1024;
const POLL_MS = 2;
