import { createRequire } from 'node:module';
import { messageOf } from '../../base/index.js';
import { findAddons } from './addon-files.js';
import {
  type Engine,
  type NativeConfig,
  type NativeConnection,
  type NativeConnectionError,
  type NativePathStats,
  type NativeSettings,
  type NativeStats,
  SHUTDOWN_WRITE,
} from './native.js';

export interface LoadedAddon {
  /** Missing, like `file`, if no binary loads. */
  readonly engine?: Engine;
  readonly file?: string;
  /** Why binaries were passed over, in one line each. Without an engine, an empty list means that none was built. */
  readonly problems: readonly string[];
}

/** Loads Flotilla's own engine, the crate in `src/engine`. It works in any thread. */
export function loadAddon(): LoadedAddon {
  // Open connections have handles of the loaded binary, so one that is built later must not replace it.
  if (loaded !== undefined) return loaded;
  const found = findAddons();
  const problems = [...found.problems];
  for (const file of found.files) {
    try {
      // V8 keeps the exports in dictionary mode. A copy has fast properties.
      addon = { ...createRequire(file)(file) };
      if (addon.INTERFACE !== INTERFACE) throw new Error('it was built for another version of Flotilla');
      loaded = { engine: ENGINE, file, problems };
      return loaded;
    } catch (error) {
      problems.push(`the addon ${file} does not load (${messageOf(error).split('\n')[0]})`);
    }
  }
  return { problems };
}

let loaded: LoadedAddon | undefined;

const ENGINE: Engine = {
  name: 'addon',
  configure,
  retry: (scid, dcid, newId, token, out) => addon.retry(scid, dcid, newId, token).copy(out),
};

function configure(settings: NativeSettings): NativeConfig {
  const config = new addon.Config(settings);
  return {
    setTicketKey: (key) => config.setTicketKey(key),
    connect: (serverName, id) => new AddonConnection(config.connect(serverName, id)),
    accept: (id, originalId, token) => new AddonConnection(config.accept(id, originalId, token)),
  };
}

class AddonConnection implements NativeConnection {
  readonly batches = true;
  readonly backdatesPackets = false;
  wasFin = false;
  mayHaveStops = false;
  private hasDgrams = false;
  private readonly handle: number;

  constructor(handle: number) {
    this.handle = handle;
    unfreed.register(this, handle);
  }

  recv(datagrams: Buffer, segmentBytes: number = datagrams.length): number {
    const result = addon.recv(this.handle, datagrams, segmentBytes);
    this.mayHaveStops = (result & 2) !== 0;
    this.hasDgrams = (result & 1) !== 0;
    return result >>> 2;
  }

  send(out: Buffer, segmentBytes: number = out.length): number {
    return addon.send(this.handle, out, segmentBytes);
  }

  onTimeout(): boolean {
    return addon.onTimeout(this.handle);
  }

  close(code: number, reason: Buffer): void {
    addon.close(this.handle, code, reason);
  }

  free(): void {
    addon.free(this.handle);
  }

  streamRecv(id: number, out: Buffer): number {
    const result = addon.streamRecv(this.handle, id, out);
    this.wasFin = result % 2 === 1;
    return Math.floor(result / 2);
  }

  timeout(): number | null {
    const delayMs = addon.timeout(this.handle);
    return delayMs < 0 ? null : delayMs;
  }

  sendAckEliciting(): void {
    addon.sendAckEliciting(this.handle);
  }

  streamSend(id: number, data: Uint8Array, fin: boolean): number {
    return addon.streamSend(this.handle, id, data, fin);
  }

  streamEnd(id: number): boolean {
    return addon.streamEnd(this.handle, id);
  }

  streamCapacity(id: number): number {
    return addon.streamCapacity(this.handle, id);
  }

  streamReadable(id: number): boolean {
    return addon.streamReadable(this.handle, id);
  }

  streamFinished(id: number): boolean {
    return addon.streamFinished(this.handle, id);
  }

  streamPriority(id: number, urgency: number, incremental: boolean): void {
    addon.streamPriority(this.handle, id, urgency, incremental);
  }

  streamShutdown(id: number, direction: 0 | 1, code: number): void {
    addon.streamShutdown(this.handle, id, direction === SHUTDOWN_WRITE, code);
  }

  readable(): number[] {
    return addon.readable(this.handle);
  }

  soleReadable(): number {
    return addon.soleReadable(this.handle);
  }

  peerStreamsLeftBidi(): number {
    return addon.peerStreamsLeftBidi(this.handle);
  }

  peerStreamsLeftUni(): number {
    return addon.peerStreamsLeftUni(this.handle);
  }

  dgramSend(data: Buffer): void {
    addon.dgramSend(this.handle, data);
  }

  dgramRecv(): Buffer | null {
    return this.hasDgrams ? addon.dgramRecv(this.handle) : null;
  }

  dgramPurgeOutgoing(): void {
    addon.dgramPurgeOutgoing(this.handle);
  }

  dgramSendQueueLen(): number {
    return addon.dgramSendQueueLen(this.handle);
  }

  dgramMaxWritableLen(): number {
    return addon.dgramMaxWritableLen(this.handle);
  }

  isDgramSendQueueFull(): boolean {
    return addon.isDgramSendQueueFull(this.handle);
  }

  setSession(session: Uint8Array): void {
    addon.setSession(this.handle, session);
  }

  session(): Uint8Array | null {
    return addon.session(this.handle);
  }

  peerCertChain(): Uint8Array[] {
    return addon.peerCertChain(this.handle);
  }

  destinationId(): Uint8Array {
    return addon.destinationId(this.handle);
  }

  maxSendUdpPayloadSize(): number {
    return addon.maxSendUdpPayloadSize(this.handle);
  }

  localError(): NativeConnectionError | null {
    return addon.localError(this.handle);
  }

  peerError(): NativeConnectionError | null {
    return addon.peerError(this.handle);
  }

  stats(): NativeStats {
    return addon.stats(this.handle);
  }

  pathStats(): NativePathStats | null {
    return addon.pathStats(this.handle);
  }

  isEstablished(): boolean {
    return addon.isEstablished(this.handle);
  }

  isResumed(): boolean {
    return addon.isResumed(this.handle);
  }

  isInEarlyData(): boolean {
    return addon.isInEarlyData(this.handle);
  }

  isReadable(): boolean {
    return addon.isReadable(this.handle);
  }

  isDraining(): boolean {
    return addon.isDraining(this.handle);
  }

  isClosed(): boolean {
    return addon.isClosed(this.handle);
  }

  isTimedOut(): boolean {
    return addon.isTimedOut(this.handle);
  }
}

/** The exports of the binary. Most are connection methods that take its handle as the first argument. */
export type Addon = {
  readonly [Name in Exclude<keyof NativeConnection, keyof OwnExports | Fields>]: (
    handle: number,
    ...rest: Parameters<NativeConnection[Name]>
  ) => ReturnType<NativeConnection[Name]>;
} & OwnExports;

type Fields = 'batches' | 'backdatesPackets' | 'wasFin' | 'mayHaveStops';

interface OwnExports {
  readonly INTERFACE: number;
  readonly Config: new (
    settings: NativeSettings,
  ) => {
    setTicketKey(key: Uint8Array): void;
    connect(serverName: string, id: Uint8Array): number;
    accept(id: Uint8Array, originalId?: Uint8Array, resetToken?: Uint8Array): number;
  };
  retry(scid: Uint8Array, dcid: Uint8Array, newId: Uint8Array, token: Uint8Array): Buffer;
  connectionCount(): number;
  recv(handle: number, datagrams: Buffer, segmentBytes: number): number;
  send(handle: number, out: Buffer, segmentBytes: number): number;
  timeout(handle: number): number;
  streamShutdown(handle: number, id: number, isWrite: boolean, code: number): void;
}

let addon: Addon;
/** Frees connections that their owner failed to free. */
const unfreed = new FinalizationRegistry<number>((handle) => addon.free(handle));
/** Must match `src/engine/src/lib.rs`. */
const INTERFACE = 3;
