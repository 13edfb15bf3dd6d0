/**
 * The definitions of the application that is upgraded, made with the API of one build. The variables `RELEASE` and `BUILD_DIR`
 * select that build, and default to this version. Earlier releases have only some of the modules; see `features.ts`.
 */
import type * as actorsModule from '../../../src/actors/index.js';
import type * as jobsModule from '../../../src/jobs/index.js';
import type * as scheduleModule from '../../../src/schedule/index.js';
import { type Api, CURRENT, importFrom } from '../../compat/releases.js';
import { THIS_VERSION } from './features.js';

const { RELEASE = THIS_VERSION, BUILD_DIR = CURRENT.dir } = process.env;

export const release = RELEASE;
export const api = await importFrom<Api>(BUILD_DIR, 'index.js');
export const importActors = () => importFrom<typeof actorsModule>(BUILD_DIR, 'actors/index.js');
export const importJobs = () => importFrom<typeof jobsModule>(BUILD_DIR, 'jobs/index.js');
export const importSchedule = () => importFrom<typeof scheduleModule>(BUILD_DIR, 'schedule/index.js');

const { bidiStream, clientStream, defineService, serverStream, unary } = api;

/** Only `echo` is idempotent, so no retry hides a failed call of the others. */
export const Calls = defineService('calls', {
  echo: unary<unknown, unknown>({ idempotent: true }),
  once: unary<string, string>(),
  queued: unary<string, string>({ concurrency: 1 }),
  download: serverStream<number, Uint8Array>(),
  upload: clientStream<Uint8Array, number>(),
  relay: bidiStream<number, number>(),
});

/** Transport options with which a stream of 1.5 MiB needs credit from its receiver. */
export const SMALL_WINDOWS = { streamWindowBytes: 64 * 1024 };

/** The message number `index` of a download or an upload. */
export function chunk(index: number): Buffer {
  return Buffer.alloc(32 * 1024, index);
}

/** A job's input. Its result is its text, followed by the results of its children. */
export interface Part {
  readonly method: 'parts.safe' | 'parts.once' | 'added.part';
  readonly id: string;
  readonly text: string;
  readonly children?: readonly Part[];
  /** After its children, the job waits until this file exists. */
  readonly waitsFor?: string;
  /** After its children, the job fails unless this file exists. */
  readonly needs?: string;
}

export const Parts = defineService('parts', {
  safe: unary<Part, string>({ idempotent: true }),
  once: unary<Part, string>(),
});

/** Only workers of this version serve it, so its jobs wait for the upgrade. */
export const Added = defineService('added', { part: unary<Part, string>() });

/** Only this version knows the option, and only its workers serve the method. */
export const Shared = defineService('shared', {
  shout: unary<string, string>(release === THIS_VERSION ? { shared: true } : {}),
});

/** An actor whose `add` appends an item, and returns all items. */
export async function defineList() {
  const { defineActor } = await importActors();
  return defineActor('list', { add: unary<number, readonly number[]>() });
}

/** The interval of the schedule `tick`. */
export const TICK_MS = 1_000;

/** Options for a client with a certificate that `flotilla certs init` has made in `dir`. */
export function clientOptions(dir: string, id: string, directors: readonly string[]) {
  const file = (name: string) => `${dir}/certs/${name}`;
  return { directors, tls: { caFile: file('ca.crt'), certFile: file(`${id}.crt`), keyFile: file(`${id}.key`) } };
}
