/** Calls to the C library through a real addon. */
import { EventEmitter } from 'node:events';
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
