import { isMainThread } from 'node:worker_threads';
import type { Config, Connection, ConnectionError, Quiche as QuicheBindings } from '@matrixai/quic/native/index.js';
import { FlotillaError, messageOf, type SocketAddress } from '../../base/index.js';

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

export interface Platform {
  /** `process.platform` and `process.arch`. */
  readonly os: string;
  readonly arch: string;
  /** On Linux, the version of glibc; `undefined` with another C library, such as musl in Alpine. */
  readonly glibc: string | undefined;
}

export function thisPlatform(): Platform {
  const { platform: os, arch, report } = process;
  if (os !== 'linux') return { os, arch, glibc: undefined };
  // Without this setting the report looks up the names of all peers.
  Object.assign(report, { excludeNetwork: true });
  const { header } = report.getReport() as { header?: { glibcVersionRuntime?: string } };
  return { os, arch, glibc: header?.glibcVersionRuntime };
}

/** Says in one line why the native QUIC addon does not load, and what can be done about it. */
export function nativeProblem({ os, arch, glibc }: Platform, cause: unknown): string {
  const target = `${os}-${arch}`;
  if (!BUILDS.includes(target)) {
    const emulation =
      os === 'linux' && arch === 'arm64' ? ', for example with `docker run --platform linux/amd64`' : '';
    return `there is no QUIC addon for ${target}: run this on one of ${BUILDS.join(', ')}${emulation}`;
  }
  if (os === 'linux' && glibc === undefined) {
    return 'there is no QUIC addon for musl (Alpine): use an image with glibc, such as node:22-bookworm-slim';
  }
  if (os === 'linux' && isOlder(glibc ?? '', GLIBC_MIN)) {
    return `the QUIC addon needs glibc ${GLIBC_MIN}, and this system has ${glibc}: use Debian 12, Ubuntu 22.04, RHEL 9 or newer`;
  }
  const [detail] = messageOf(cause).split('\n');
  return (
    `the package @matrixai/quic-${target} does not load: install without --omit=optional, and if you bundle the application, ` +
    `keep @matrixai/quic external and install it beside the bundle (${detail})`
  );
}

function isOlder(version: string, than: string): boolean {
  const [major = 0, minor = 0] = version.split('.').map(Number);
  const [majorMin = 0, minorMin = 0] = than.split('.').map(Number);
  return major < majorMin || (major === majorMin && minor < minorMin);
}

const BUILDS = ['linux-x64', 'darwin-arm64', 'darwin-x64', 'win32-x64'];
const GLIBC_MIN = '2.34';

/**
 * Returns the code of a peer's RESET_STREAM if `error` reports one. The errors of the binding have only a text:
 *
 * - `StreamReset(<code>)` reports a RESET_STREAM. `streamRecv` throws it once.
 * - `StreamStopped(<code>)` reports a STOP_SENDING, which quiche itself has answered with RESET_STREAM. `streamSend`,
 *   `streamCapacity` and `streamWritable` throw it as long as quiche knows the stream.
 * - `InvalidStreamState(<id>)` means that quiche has released the stream.
 */
export function resetCodeIn(error: unknown): number | undefined {
  return codeIn(error, /^StreamReset\((\d+)\)/);
}

/** Returns the code of a peer's STOP_SENDING if `error` reports one; see {@link resetCodeIn}. */
export function stopCodeIn(error: unknown): number | undefined {
  return codeIn(error, /^StreamStopped\((\d+)\)/);
}

/** Whether `error` says that quiche has released the stream; see {@link resetCodeIn}. */
export function isStreamGone(error: unknown): boolean {
  return error instanceof Error && error.message.startsWith('InvalidStreamState');
}

function codeIn(error: unknown, pattern: RegExp): number | undefined {
  const match = error instanceof Error ? pattern.exec(error.message) : null;
  return match === null ? undefined : Number(match[1]);
}

/** The address without an IPv6 zone, which quiche cannot read. */
export function withoutZone(address: SocketAddress): SocketAddress {
  const at = address.host.indexOf('%');
  return at < 0 ? address : { host: address.host.slice(0, at), port: address.port };
}
