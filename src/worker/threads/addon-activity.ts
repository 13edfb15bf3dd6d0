import * as asyncHooks from 'node:async_hooks';
import { readFileSync } from 'node:fs';
import { KoffiCallbacks } from './koffi-callbacks.js';

/**
 * Tracks what the native addons of this thread are doing. In a thread that is ending, every call from an addon to JavaScript
 * fails, and many addons then abort the process. So a thread may end only while no addon is on its stack or will call back.
 */
export class AddonActivity {
  /** Called when an addon has delivered a result, before the code that awaits it can start more work. */
  onResult: (() => void) | undefined;
  private readonly operations = new Map<number, Operation>();
  /** Types of operations that have ended after one callback. Node.js does not tell work from subscriptions. */
  private readonly workTypes = new Set<string>();
  private readonly unreadFiles: string[] = [];
  private readonly koffi = new KoffiCallbacks();
  private hidesWork = false;
  private isLoading = false;
  private readonly startHook = createHook({ init: (id, type, _, resource) => this.onStart(id, type, resource) });
  /** Enabled only while there are operations, because it slows down every promise. */
  private readonly progressHook = createHook({
    after: (id) => this.onCallback(id),
    destroy: (id) => this.onEnd(id),
  });

  /** @param onLoad called before each addon is loaded */
  constructor(onLoad: () => void) {
    const { dlopen } = process;
    process.dlopen = (...args) => {
      onLoad();
      this.startHook.enable();
      this.isLoading = true;
      try {
        dlopen(...args);
        this.unreadFiles.push(args[1]);
        this.koffi.watch(Reflect.get(args[0], 'exports'));
      } finally {
        this.isLoading = false;
      }
    };
  }

  get mayCallBack(): boolean {
    return this.hasOperations || this.mayHaveHiddenWork() || hasAddonHandle();
  }

  /** Includes functions that native threads can call, which need not keep the event loop alive. */
  get hasOperations(): boolean {
    return this.operations.size > 0 || this.koffi.mayCallBack;
  }

  /** Whether an operation is running that is known to end without help. */
  get hasWork(): boolean {
    return [...this.operations.values()].some(({ type }) => this.workTypes.has(type));
  }

  /** Whether the asynchronous operations allow the thread to end in the middle of the JavaScript that is running. */
  canInterrupt(): boolean {
    if (this.koffi.mayCallBack || this.mayHaveHiddenWork()) return false;
    // Only the event loop reports the end of an operation, so a single callback counts as its result.
    const operations = [...this.operations.values()];
    if (operations.some(({ callbacks }) => callbacks !== 1)) return false;
    if (this.operations.has(asyncHooks.executionAsyncId())) return false;
    // That callback can also be the first of many calls of a thread-safe function, which has a handle.
    return !hasAddonHandle();
  }

  private mayHaveHiddenWork(): boolean {
    this.hidesWork ||= this.unreadFiles.splice(0).some(queuesHiddenWork);
    return this.hidesWork;
  }

  private onStart(id: number, type: string, resource: object): void {
    // While they load, addons made with napi-rs or Neon create a callback that lasts as long as the thread.
    if (NODE_TYPES.has(type) || resource instanceof asyncHooks.AsyncResource || this.isLoading) return;
    if (this.koffi.adopt(id, type)) return;
    if (this.operations.set(id, { type, callbacks: 0 }).size === 1) this.progressHook.enable();
  }

  private onCallback(id: number): void {
    const operation = this.operations.get(id);
    if (operation === undefined) return;
    operation.callbacks += 1;
    if (this.onResult !== undefined && this.workTypes.has(operation.type)) process.nextTick(this.onResult);
  }

  private onEnd(id: number): void {
    const operation = this.operations.get(id);
    if (operation === undefined) return;
    if (operation.callbacks === 1) this.workTypes.add(operation.type);
    this.operations.delete(id);
    if (this.operations.size === 0) this.progressHook.disable();
  }
}

/** Asynchronous work of an addon, or a function that its threads can call. */
interface Operation {
  readonly type: string;
  callbacks: number;
}

/** Whether an addon uses libuv's thread pool directly. Unlike Node-API and NAN, that announces no work to Node.js. */
function queuesHiddenWork(file: string): boolean {
  try {
    const binary = readFileSync(file);
    return binary.includes('uv_queue_work') && !binary.includes('EmitAsyncInit');
  } catch {
    // A deployment can remove the file.
    return true;
  }
}

/**
 * Whether an addon keeps the event loop alive with a libuv handle: that of a thread-safe function, or its own, which is
 * invisible to `async_hooks`. Node.js aborts if a thread ends with an open handle.
 */
function hasAddonHandle(): boolean {
  // Otherwise the report looks up the host name of each socket.
  const excludeNetwork: unknown = Reflect.get(process.report, 'excludeNetwork');
  Reflect.set(process.report, 'excludeNetwork', true);
  const { libuv } = process.report.getReport() as { libuv: Record<string, unknown>[] };
  Reflect.set(process.report, 'excludeNetwork', excludeNetwork);
  // Handles are listed in order of creation, and Node.js creates the one for all its timers before its first check handle.
  const handles = libuv.slice(libuv.findIndex(({ type }) => type === 'check'));
  const types = handles.filter((handle) => handle.is_active && handle.is_referenced).map(({ type }) => type);
  const ports = process.getActiveResourcesInfo().filter((type) => type === 'MessagePort');
  // Node.js has an async handle for each port. Its handles for `dns.resolve` count as an addon's, and so does that for
  // nested threads, whose addons are unknown.
  return types.filter((type) => type === 'async' || type === 'poll' || type === 'timer').length > ports.length;
}

function createHook(callbacks: asyncHooks.HookCallbacks): asyncHooks.AsyncHook {
  return asyncHooks.createHook({ trackPromises: false, ...callbacks });
}

const NODE_TYPES: ReadonlySet<string> = new Set([
  ...Object.keys(asyncHooks.asyncWrapProviders ?? {}),
  'Immediate',
  'TickObject',
  'Timeout',
]);
