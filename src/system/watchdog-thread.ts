/** Runs in the thread that watches the main thread; see `watchdog.ts`. */
import { createSocket, type Socket } from 'node:dgram';
import { lookup } from 'node:dns';
import { write } from 'node:fs';
import { setFlagsFromString } from 'node:v8';
import { runInThisContext } from 'node:vm';
import { parentPort, workerData } from 'node:worker_threads';
import type { SocketAddress } from '../base/index.js';
import { BusyDetector } from './busy-detector.js';
import { HangDetector, type TimeSample } from './hang-detector.js';
import type { WatchdogReport, WatchdogThreadData, WatchList } from './watchdog.js';

const { heartbeat, transportMark } = workerData as WatchdogThreadData;
const workers = new Map<number, BusyDetector>();
const stalls = new Map<number, HangDetector>();
const sockets = new Map<number, Socket>();
/** Caches the directors' resolved addresses while the event loop is blocked. */
const hosts = new Map<string, Promise<{ readonly address: string; readonly family: number }[]>>();
let timer: NodeJS.Timeout | undefined;

parentPort?.on('message', ({ subjects, intervalMs }: WatchList) => {
  for (const detectors of [workers, stalls]) {
    for (const watch of detectors.keys()) if (!subjects.has(watch)) detectors.delete(watch);
  }
  for (const [watch, subject] of subjects) {
    const known = workers.get(watch);
    if ('stallMs' in subject) stalls.set(watch, new HangDetector(subject.stallMs, usage()));
    else if (known !== undefined) known.worker = subject;
    else {
      const report = (period: WatchdogReport['period']): void => parentPort?.postMessage({ watch, period });
      workers.set(watch, new BusyDetector(subject, { send, report }));
    }
  }
  clearInterval(timer);
  if (Number.isFinite(intervalMs)) timer = setInterval(check, intervalMs);
});

function check(): void {
  const beat = Atomics.load(heartbeat, 0);
  const isInTransport = Atomics.load(transportMark, 0) === 1;
  let isBusy = false;
  for (const detector of workers.values()) isBusy = detector.check(beat, isInTransport, Date.now()) || isBusy;
  if (!isBusy) hosts.clear();
  for (const detector of stalls.values()) {
    if (detector.check(beat, usage(), isBusy)) endProcess(detector.stallMs, isInTransport);
  }
}

function usage(): TimeSample {
  const { user, system } = process.cpuUsage();
  return { atMs: performance.now(), cpuMs: (user + system) / 1_000 };
}

/**
 * Uses a separate socket, because the worker's belongs to the blocked event loop. A failed send counts as packet loss.
 */
function send(notice: Uint8Array, { host, port }: SocketAddress): void {
  const found =
    hosts.get(host) ?? new Promise((resolve) => lookup(host, { all: true }, (error, all) => resolve(error ? [] : all)));
  hosts.set(host, found);
  found
    .then((addresses) => {
      for (const { address, family } of addresses) socketOf(family).send(notice, port, address, ignore);
    })
    .catch(ignore);
}

function socketOf(family: number): Socket {
  return sockets.getOrInsertComputed(family, () => createSocket(family === 6 ? 'udp6' : 'udp4').on('error', ignore));
}

function ignore(): void {}

function endProcess(stallMs: number, isInTransport: boolean): void {
  const method = [...workers.values()].find(({ suspectedMethod }) => suspectedMethod !== undefined)?.suspectedMethod;
  const handler = method === undefined ? '' : ` beyond lease.busyMsMax, in a handler of ${method}`;
  const where = isInTransport ? ', in the transport' : handler;
  const what = `the event loop has been blocked for ${stallMs / 1_000} s of CPU time${where}`;
  clearInterval(timer);
  // The process has to end even if stderr is closed, or its reader has stalled.
  write(2, `flotilla: ${what}; the watchdog terminates the process\n`, kill);
  setTimeout(kill, 1_000);
}

function kill(): void {
  process.kill(process.pid, 'SIGKILL');
  // Linux drops the signals that process 1 of a container sends itself, but not one that a faulting instruction raises. V8's abort
  // ends in such an instruction, whereas `process.abort` and `process.exit` cannot end a process from a thread.
  if (process.pid !== 1) return;
  setFlagsFromString('--allow-natives-syntax');
  runInThisContext('%AbortJS("the watchdog terminates process 1")');
}
