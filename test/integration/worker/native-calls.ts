/** Calls to the C library through a real addon. */
import { EventEmitter } from 'node:events';
import { openSync } from 'node:fs';
import koffi from 'koffi';

const libc = koffi.load(process.platform === 'darwin' ? 'libSystem.dylib' : 'libc.so.6');
const Compare = koffi.pointer(koffi.proto('int Compare(void *, void *)'));
const qsort = libc.func('qsort', 'void', ['void *', 'size_t', 'size_t', Compare]);
const open = libc.func('int open(const char *, int)');

export const abs: (value: number) => number = libc.func('int abs(int)');

/** Runs `callback` with the addon on the stack. Node.js calls the addon, which must not pass for a part of Node.js. */
export function callBack(callback: () => void): void {
  new EventEmitter().on('sort', qsort).emit('sort', Buffer.alloc(2), 2, 1, () => {
    callback();
    return 0;
  });
}

/** Opens a file for reading in libuv's thread pool. */
export function openAsync(path: string, onDone: () => void): void {
  open.async(path, 0, onDone);
}

/** Registers a callback, which any native thread may call until the returned function has been called. */
export function registerCallback(): () => void {
  const callback = koffi.register(() => 0, Compare);
  return () => koffi.unregister(callback);
}

/**
 * Starts a libuv handle that Node.js does not know and that never fires, and returns the function that closes it.
 *
 * @param pipe a named pipe to poll
 */
export function openHandle(type: string, pipe: string): () => void {
  const node = koffi.load(null);
  const loop = [null];
  node.func('int napi_get_uv_event_loop(void *, _Out_ void **)')(koffi.node.env, loop);
  const handle = koffi.alloc('char', 1_024);
  const neverCalled = handle;
  if (type === 'async') node.func('int uv_async_init(void *, void *, void *)')(loop[0], handle, null);
  if (type === 'timer') {
    node.func('int uv_timer_init(void *, void *)')(loop[0], handle);
    node.func('int uv_timer_start(void *, void *, uint64_t, uint64_t)')(handle, neverCalled, 1e9, 0);
  }
  if (type === 'poll') {
    node.func('int uv_poll_init(void *, void *, int)')(loop[0], handle, openSync(pipe, 'r+'));
    node.func('int uv_poll_start(void *, int, void *)')(handle, UV_READABLE, neverCalled);
  }
  return () => node.func('void uv_close(void *, void *)')(handle, null);
}

const UV_READABLE = 1;
