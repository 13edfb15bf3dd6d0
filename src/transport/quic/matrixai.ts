import { isMainThread } from 'node:worker_threads';
import type { Connection, Quiche } from '@matrixai/quic/native/index.js';
import { LIMITS, messageOf } from '../../base/index.js';
import type {
  Engine,
  NativeConfig,
  NativeConnection,
  NativeConnectionError,
  NativePathStats,
  NativeSettings,
  NativeStats,
} from './native.js';
import { READABLE_UNKNOWN } from './native.js';

// The types are not imported from the package's root. Its declarations have errors under TypeScript 5.9, which users
// would see if they compiled against Flotilla without `skipLibCheck`.

/** Loads the `@matrixai/quic` engine, which bundles quiche 0.18. @throws Error with a one-line cause */
export async function loadMatrixai(): Promise<Engine> {
  const quiche = await loadMatrixaiBindings();
  return {
    name: 'matrixai',
    configure: (settings) => configure(quiche, settings),
    retry: (scid, dcid, newId, token, out) => quiche.retry(scid, dcid, newId, token, QUIC_VERSION, out),
  };
}

/**
 * This is the only file that imports the package.
 *
 * Only the main thread may load it. It is built with napi-rs 2.10.1, which frees a call's array arguments in the thread
 * that loaded it last. With several threads the process soon crashes, and once that thread exits nothing is freed.
 */
export async function loadMatrixaiBindings(): Promise<Quiche> {
  if (!isMainThread) throw new Error('@matrixai/quic does not work in worker threads');
  try {
    // The package's root would also load its stream classes and their dependencies, which takes 20 times as long and 9
    // MB of memory.
    const { quiche } = await import('@matrixai/quic/native/index.js');
    return quiche;
  } catch (cause) {
    throw new Error(matrixaiProblem(thisPlatform(), cause), { cause });
  }
}

function configure(quiche: Quiche, settings: NativeSettings): NativeConfig {
  const { verifiesPeer, signatureAlgorithms, connectionWindowBytes, streamWindowBytes, streamsMax } = settings;
  const [ca, keys, chains] = [Buffer.from(settings.ca), [Buffer.from(settings.key)], [Buffer.from(settings.cert)]];
  const config = quiche.Config.withBoringSslCtx(verifiesPeer, false, ca, keys, chains, signatureAlgorithms);
  config.setApplicationProtos([settings.alpn]);
  config.setMaxIdleTimeout(settings.idleTimeoutMs);
  config.setMaxRecvUdpPayloadSize(UDP_PAYLOAD_BYTES_MAX);
  config.setMaxSendUdpPayloadSize(settings.packetBytes);
  config.setInitialMaxData(connectionWindowBytes);
  config.setInitialMaxStreamDataBidiLocal(streamWindowBytes);
  config.setInitialMaxStreamDataBidiRemote(streamWindowBytes);
  config.setInitialMaxStreamDataUni(streamWindowBytes);
  config.setMaxConnectionWindow(connectionWindowBytes);
  config.setMaxStreamWindow(streamWindowBytes);
  config.setInitialMaxStreamsBidi(streamsMax);
  config.setInitialMaxStreamsUni(streamsMax);
  config.setActiveConnectionIdLimit(2);
  config.setDisableActiveMigration(true);
  config.enableDgram(true, settings.datagramQueueLength, settings.datagramQueueLength);
  config.setCcAlgorithm(CONGESTION_CONTROL[settings.congestionControl]);
  // The binding hides the pacer's schedule, so packets leave early. quiche would still measure their RTT from the
  // scheduled time, and BBR would shrink its window to match.
  const hasPacer = settings.congestionControl !== 'bbr';
  config.enablePacing(hasPacer);
  if (settings.earlyData) config.enableEarlyData();
  return {
    setTicketKey: (key) => config.setTicketKey(key),
    connect: (name, id) =>
      new MatrixaiConnection(quiche.Connection.connect(name, id, PATH.to, PATH.from, config), hasPacer),
    accept: (id, originalId, resetToken) => {
      config.setStatelessResetToken(resetToken === undefined ? null : BigInt(`0x${resetToken.toString('hex')}`));
      return new MatrixaiConnection(
        quiche.Connection.accept(id, originalId ?? null, PATH.to, PATH.from, config),
        hasPacer,
      );
    },
  };
}

class MatrixaiConnection implements NativeConnection {
  readonly batches = false;
  readonly backdatesPackets: boolean;
  readonly mayHaveStops = true;
  wasFin = false;
  private readonly quic: Connection;
  private receivedBytes = 0;

  constructor(quic: Connection, hasPacer: boolean) {
    this.backdatesPackets = hasPacer;
    this.quic = quic;
  }

  recv(datagram: Buffer): number {
    this.receivedBytes += datagram.length;
    this.quic.recv(datagram, PATH);
    return datagram.length;
  }

  send(out: Buffer): number {
    return this.quic.send(out)?.[0] ?? 0;
  }

  onTimeout(): boolean {
    this.quic.onTimeout();
    return true;
  }

  close(code: number, reason: Buffer): void {
    this.quic.close(true, code, reason);
  }

  /**
   * Only a full garbage collection frees the connection, and the binding does not report its size to V8. Failed
   * handshakes, which anyone can cause, would pile up to hundreds of megabytes between two collections. So each gets a
   * buffer of the size that it may have. V8 counts that buffer, and nothing writes to its pages.
   */
  free(): void {
    if (this.quic.isEstablished()) return;
    const bytes = Math.min(this.receivedBytes, LIMITS.handshakeBytesMax) * MEMORY_PER_HANDSHAKE_BYTE;
    Object.assign(this.quic, { ballast: Buffer.allocUnsafeSlow(bytes) });
  }

  streamRecv(id: number, out: Buffer): number {
    const result = this.quic.streamRecv(id, out);
    this.wasFin = result?.[1] === true;
    return result?.[0] ?? -1;
  }

  timeout(): number | null {
    return this.quic.timeout();
  }

  sendAckEliciting(): void {
    this.quic.sendAckEliciting();
  }

  streamSend(id: number, data: Uint8Array, fin: boolean): number {
    return this.quic.streamSend(id, data, fin) ?? 0;
  }

  streamEnd(id: number): boolean {
    return this.quic.streamSend(id, NOTHING, true) !== null;
  }

  streamCapacity(id: number): number {
    return this.quic.streamCapacity(id);
  }

  streamReadable(id: number): boolean {
    return this.quic.streamReadable(id);
  }

  streamFinished(id: number): boolean {
    return this.quic.streamFinished(id);
  }

  streamPriority(id: number, urgency: number, incremental: boolean): void {
    this.quic.streamPriority(id, urgency, incremental);
  }

  streamShutdown(id: number, direction: 0 | 1, code: number): void {
    this.quic.streamShutdown(id, direction, code);
  }

  readable(): number[] {
    return [...this.quic.readable()];
  }

  soleReadable(): number {
    return READABLE_UNKNOWN;
  }

  peerStreamsLeftBidi(): number {
    return this.quic.peerStreamsLeftBidi();
  }

  peerStreamsLeftUni(): number {
    return this.quic.peerStreamsLeftUni();
  }

  dgramSend(data: Buffer): void {
    this.quic.dgramSend(data);
  }

  dgramRecv(): Buffer | null {
    const bytes = this.quic.dgramRecvQueueLen() > 0 ? this.quic.dgramRecvVec() : null;
    return bytes === null ? null : Buffer.from(bytes);
  }

  dgramPurgeOutgoing(): void {
    this.quic.dgramPurgeOutgoing(() => true);
  }

  dgramSendQueueLen(): number {
    return this.quic.dgramSendQueueLen();
  }

  dgramMaxWritableLen(): number {
    return this.quic.dgramMaxWritableLen() ?? 0;
  }

  isDgramSendQueueFull(): boolean {
    return this.quic.isDgramSendQueueFull();
  }

  setSession(session: Uint8Array): void {
    this.quic.setSession(session);
  }

  session(): Uint8Array | null {
    return this.quic.session();
  }

  peerCertChain(): Uint8Array[] {
    return this.quic.peerCertChain() ?? [];
  }

  destinationId(): Uint8Array {
    return this.quic.destinationId();
  }

  maxSendUdpPayloadSize(): number {
    return this.quic.maxSendUdpPayloadSize();
  }

  localError(): NativeConnectionError | null {
    return this.quic.localError();
  }

  peerError(): NativeConnectionError | null {
    return this.quic.peerError();
  }

  stats(): NativeStats {
    return this.quic.stats();
  }

  pathStats(): NativePathStats | null {
    return this.quic.pathStats()[0] ?? null;
  }

  isEstablished(): boolean {
    return this.quic.isEstablished();
  }

  isResumed(): boolean {
    return this.quic.isResumed();
  }

  isInEarlyData(): boolean {
    return this.quic.isInEarlyData();
  }

  isReadable(): boolean {
    return this.quic.isReadable();
  }

  isDraining(): boolean {
    return this.quic.isDraining();
  }

  isClosed(): boolean {
    return this.quic.isClosed();
  }

  isTimedOut(): boolean {
    return this.quic.isTimedOut();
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
  // Without this setting, the report does a reverse DNS lookup for every peer.
  Object.assign(report, { excludeNetwork: true });
  const { header } = report.getReport() as { header?: { glibcVersionRuntime?: string } };
  return { os, arch, glibc: header?.glibcVersionRuntime };
}

/** Explains in one line why the package does not load. */
export function matrixaiProblem({ os, arch, glibc }: Platform, cause: unknown): string {
  const target = `${os}-${arch}`;
  if (!BUILDS.includes(target)) return `@matrixai/quic has no build for ${target}`;
  if (os === 'linux' && glibc === undefined) return '@matrixai/quic has no build for musl (Alpine)';
  if (os === 'linux' && isOlder(glibc ?? '', GLIBC_MIN)) {
    return `@matrixai/quic needs glibc ${GLIBC_MIN}, and this system has ${glibc}`;
  }
  const [detail] = messageOf(cause).split('\n');
  return (
    `the package @matrixai/quic-${target} does not load: install without --omit=optional, and if you bundle the application, ` +
    `keep @matrixai/quic external and install it next to the bundle (${detail})`
  );
}

function isOlder(version: string, than: string): boolean {
  const [major = 0, minor = 0] = version.split('.').map(Number);
  const [majorMin = 0, minorMin = 0] = than.split('.').map(Number);
  return major < majorMin || (major === majorMin && minor < minorMin);
}

const BUILDS = ['linux-x64', 'darwin-arm64', 'darwin-x64', 'win32-x64'];
const GLIBC_MIN = '2.34';
/** quiche sees one path with these addresses. The driver tracks the real ones. */
const PATH = { from: { host: '127.0.0.1', port: 2 }, to: { host: '127.0.0.1', port: 1 } };
const CONGESTION_CONTROL = { reno: 0, cubic: 1, bbr: 2 } as const;
const UDP_PAYLOAD_BYTES_MAX = 65_527;
/** Measured with CRYPTO frames of one byte each. */
const MEMORY_PER_HANDSHAKE_BYTE = 35;
const QUIC_VERSION = 1;
const NOTHING = Buffer.alloc(0);
