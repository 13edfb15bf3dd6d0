/** The entry point of a runner: a thread or child process that loads a module and runs its handlers. */
import type { ChildProcess, SpawnOptions } from 'node:child_process';
import { subscribe } from 'node:diagnostics_channel';
import { isMainThread, workerData } from 'node:worker_threads';
import { FlotillaError, isError, messageOrCause, offAbort, onAbort, typeOf } from '../../base/index.js';
import {
  type Implementation,
  implement,
  isBytes,
  MessageSource,
  type MethodDefinition,
  methodName,
  RootContext,
  type UntypedHandler,
} from '../../rpc/index.js';
import { bufferAllOutput, systemClock } from '../../system/index.js';
import { LIFECYCLE_PREFIX } from '../lifecycle.js';
import { UnreadyCauses } from '../readiness/causes.js';
import { ReadinessMonitor } from '../readiness/monitor.js';
import { isReadiness } from '../readiness/readiness.js';
import { CallChannel, Yielded } from './call-channel.js';
import { reportFatalErrorsTo } from './fatal-report.js';
import { handlerContext } from './handler-context.js';
import { importModule } from './import-module.js';
import { exportedImplementations, isThreaded, RUNNER_MODULE } from './in-threads.js';
import { inspectRunner } from './inspector-line.js';
import { type CallStart, handlerKind, type Implemented, type ToRunner, type Uncaught } from './messages.js';
import { outputWritten } from './output.js';
import type { KillScope } from './process-tree.js';
import { setUpRunner } from './setup-module.js';
import { hasTeardowns, runTeardowns } from './teardown.js';
import { prepareThreadExit } from './thread-exit.js';
import { withinTrace } from './trace.js';
import { type PackedError, packError } from './values.js';
import { linkOfProcess, linkOfThread } from './worker-link.js';

const methods = new Map<string, { readonly definition: MethodDefinition; readonly handler: UntypedHandler }>();
const channels = new Map<number, CallChannel>();
/** Messages arrive in a shared async context, or in that of a handler that waits for one. */
const rootContext = new RootContext();
const link = isMainThread ? linkOfProcess(process.argv[3] as KillScope, receive) : linkOfThread(workerData, receive);
let lastCall = 0;
let uncaught: Uncaught | undefined;
/** The running handlers, the loading of the module, and its teardown. */
let tasks = 1;
let isExiting = false;
let readiness: ReadinessMonitor | undefined;
const exit = isMainThread ? () => process.exit() : prepareThreadExit(workerData, () => tasks > 0);

bufferAllOutput();
// Removed, because the application's module may parse the arguments.
const [reportPath] = isMainThread ? process.argv.splice(4, 1) : [];
if (reportPath !== undefined) reportFatalErrorsTo(reportPath);
process.on('uncaughtException', (error, origin) => {
  // The module may have its own listener.
  if (process.listenerCount('uncaughtException') === 1) crash(error, origin);
});
process.on('exit', reportExit);
subscribe('child_process', (event) => reportChild((event as { process: NewChild }).process));
load(isMainThread ? process.argv[2] : workerData.module).then((implemented) => {
  link.post(['loaded', implemented]);
  tasks -= 1;
}, crash);

async function load(module: string): Promise<Implemented> {
  Reflect.set(globalThis, RUNNER_MODULE, module);
  inspectRunner(module);
  await setUpRunner();
  const implemented = new Map<string, Map<string, string>>();
  const exported = exportedImplementations(await importModule(module));
  for (const found of exported) {
    if (isThreaded(found)) continue;
    const isHooks = found.service.name.startsWith(LIFECYCLE_PREFIX);
    const { service, handlers } = isHooks ? found : implement(found.service, found.handlers as never);
    const kinds = new Map<string, string>();
    for (const [name, definition] of Object.entries(service.methods)) {
      methods.set(methodName(service.name, name), { definition, handler: handlers[name] as UntypedHandler });
      kinds.set(name, handlerKind(definition));
    }
    implemented.set(service.name, kinds);
  }
  if (exported.some(isReadiness)) await reportReadiness(exported);
  return implemented;
}

/** Reports nothing before the first checks have ended, or every replacement would make the worker unready. */
async function reportReadiness(exported: readonly Implementation[]): Promise<void> {
  const causes = new UnreadyCauses();
  readiness = new ReadinessMonitor(exported, causes, systemClock, (name, cause) =>
    link.post(['unreadyCause', name, cause]),
  );
  await readiness.checked;
  const report = (): void => link.post(['unready', causes.reason, causes.names]);
  causes.onChange(report);
  report();
}

function receive(message: ToRunner): void {
  if (message[0] === 'call') void rootContext.run(() => run(message));
  else if (message[0] === 'shutdown') void shutDown();
  else if (message[0] === 'exit') exit();
  else {
    rootContext.run(() => channels.get(message[1])?.receive(message));
    if (message[0] === 'close') channels.delete(message[1]);
  }
}

async function run([, id, method, sent, trace, facts, remainingMs]: CallStart): Promise<void> {
  const channel = new CallChannel(link, id);
  channels.set(id, channel);
  tasks += 1;
  /** How an exception is reported. */
  let failure: 'reject' | 'undecodable' = 'reject';
  try {
    // Another handler may be on the stack, reading its signal or waiting for the worker.
    await undefined;
    lastCall = id;
    const served = methods.get(method);
    if (served === undefined) {
      throw new FlotillaError('SERVICE_INVALID', `the module has changed, and has no handler for ${method}`);
    }
    if (isBytes(sent)) failure = 'undecodable';
    const input = channel.unpack(sent);
    failure = 'reject';
    const { kind, batch } = served.definition;
    const context = handlerContext(channel, facts, remainingMs, batch !== undefined);
    const result = rootContext.run(() => withinTrace(trace, () => served.handler(input, context)));
    const isStream = kind === 'serverStream' || kind === 'bidiStream';
    // Some streams begin to flow in a microtask.
    const output = isStream && !('then' in Object(result)) ? result : await result;
    const startStream = (): unknown => {
      const outputs = MessageSource.hold(output);
      // A synchronous generator has no stream behind it, and reading ahead would hold back its progress while it computes.
      if (typeOf(output) === 'AsyncGenerator') outputs.start();
      return started(stream(outputs, channel.signal));
    };
    if (batch !== undefined && Array.isArray(output)) channel.finishBatch(output);
    else if (isStream) channel.finish('resolve', withinTrace(trace, startStream));
    else channel.finish('resolve', output);
  } catch (error) {
    channel.finish(failure, error);
  }
  if (channel.isClosed) channels.delete(id);
  tasks -= 1;
}

/** A generator counts as running only while it computes its next message, because the worker may never resume it. */
async function* stream(outputs: MessageSource, signal: AbortSignal): AsyncGenerator<unknown, void> {
  const close = (): void => void outputs.close(signal.reason);
  onAbort(signal, close);
  tasks += 1;
  try {
    signal.throwIfAborted();
    for (;;) {
      const { done, value } = await outputs.next();
      if (done === true) return;
      tasks -= 1;
      try {
        yield value;
      } finally {
        tasks += 1;
      }
    }
  } finally {
    offAbort(signal, close);
    await outputs.return();
    tasks -= 1;
  }
}

/** Reads the first message now, as the main thread would. A generator that wraps a flowing stream misses what precedes its start. */
function started(outputs: AsyncGenerator<unknown, void>): object {
  const first = outputs.next();
  first.catch(() => undefined);
  const unread = [first];
  const next = async (): Promise<Yielded | IteratorReturnResult<void>> => {
    const result = await (unread.shift() ?? outputs.next());
    return result.done === true ? result : new Yielded(result.value);
  };
  return { [Symbol.asyncIterator]: () => ({ next, return: () => outputs.return(undefined) }) };
}

async function shutDown(): Promise<void> {
  // A health check could reopen what a teardown has closed.
  readiness?.close();
  if (hasTeardowns()) {
    link.post(['step', 'teardown']);
    tasks += 1;
    await runTeardowns((error) => link.post(['teardownFailed', packThrown(error)]));
    tasks -= 1;
  }
  link.post(['step', 'output']);
  await outputWritten();
  link.post(['step', 'exit']);
}

function crash(error: unknown, origin: Uncaught['origin'] = 'uncaughtException'): void {
  uncaught ??= { error: packThrown(error), origin };
  // An `exit` listener has thrown, and the event is not emitted again.
  if (isExiting) reportExit(1);
  process.exit(1);
}

function reportExit(code: number | string): void {
  isExiting = true;
  link.post(['exiting', lastCall, Number(code), uncaught]);
}

function packThrown(thrown: unknown): PackedError {
  return packError(isError(thrown) ? thrown : new Error(messageOrCause(thrown)));
}

/** Node.js announces a child before it calls `spawn`, so the child has neither an id nor options yet. */
type NewChild = ChildProcess & { spawn(options: SpawnOptions): unknown };

function reportChild(child: NewChild): void {
  const { spawn } = child;
  child.spawn = (options) => {
    const result = spawn.call(child, options);
    const { pid } = child;
    if (pid !== undefined) {
      link.post(['spawned', pid, options.detached === true]);
      child.once('exit', () => link.post(['reaped', pid]));
    }
    return result;
  };
}
