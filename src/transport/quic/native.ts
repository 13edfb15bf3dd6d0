import { isMainThread } from 'node:worker_threads';
import type { Config, Connection, ConnectionError, Quiche as QuicheBindings } from '@matrixai/quic/native/index.js';
import { FlotillaError } from '../../base/index.js';
import { nativeProblem, thisPlatform } from './native-problem.js';

// The types do not come from the package's root. Its declarations have errors under TypeScript 5.9, which users would
// get if they compile against Flotilla without `skipLibCheck`.

/** The bindings of quiche 0.18 and BoringSSL. */
export type Quiche = QuicheBindings;
export type NativeConnection = Connection;
export type NativeConfig = Config;
export type NativeConnectionError = ConnectionError;

/** The directions of `streamShutdown`. In the binding they are a const enum, of which only the type exists. */
export const SHUTDOWN_READ = 0;
export const SHUTDOWN_WRITE = 1;

let loading: Promise<Quiche> | undefined;

/**
 * Loads the native addon once per process. This is the only file that names the package, so that a newer binding can
 * replace it here.
 *
 * Only the main thread may load it. The addon is built with napi-rs 2.10.1, which frees the arrays that a call was given in the
 * thread that loaded the addon last. With several threads the process soon crashes, and after that thread's end nothing is freed.
 *
 * @throws FlotillaError `NATIVE_UNAVAILABLE` when the addon does not exist for this platform, does not load, or this is a
 * worker thread
 */
export function loadNative(): Promise<Quiche> {
  loading ??= load();
  return loading;
}

async function load(): Promise<Quiche> {
  if (!isMainThread) {
    throw new FlotillaError(
      'NATIVE_UNAVAILABLE',
      'Flotilla runs only in the main thread of a process, because its QUIC addon does not bear several threads: start a child process (node:child_process) instead of a worker thread',
    );
  }
  try {
    // The package's root would also load its stream classes and their dependencies, in 20 times the time and 9 MB of
    // memory.
    const { quiche } = await import('@matrixai/quic/native/index.js');
    return quiche;
  } catch (cause) {
    throw new FlotillaError('NATIVE_UNAVAILABLE', nativeProblem(thisPlatform(), cause), { cause });
  }
}
