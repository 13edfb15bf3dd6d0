import * as asyncHooks from 'node:async_hooks';
import { readFileSync } from 'node:fs';
import { setFlagsFromString } from 'node:v8';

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
      } finally {
        this.isLoading = false;
      }
    };
  }

  get mayCallBack(): boolean {
    return this.operations.size > 0 || this.mayHaveHiddenWork();
  }

  /** Whether an operation is running that is known to end without help. */
  get hasWork(): boolean {
    return [...this.operations.values()].some(({ type }) => this.workTypes.has(type));
  }

  /** Whether the thread can end in the middle of the JavaScript that is running. */
  canInterrupt(): boolean {
    if (this.mayHaveHiddenWork()) return false;
    // Only the event loop reports the end of an operation, so a single callback counts as its result.
    const areFinished = [...this.operations.values()].every(({ callbacks }) => callbacks === 1);
    return areFinished && !this.operations.has(asyncHooks.executionAsyncId()) && !isAddonOnStack();
  }

  private mayHaveHiddenWork(): boolean {
    this.hidesWork ||= this.unreadFiles.splice(0).some(queuesHiddenWork);
    return this.hidesWork;
  }

  private onStart(id: number, type: string, resource: object): void {
    // While they load, addons made with napi-rs or Neon create a callback that lasts as long as the thread.
    if (NODE_TYPES.has(type) || resource instanceof asyncHooks.AsyncResource || this.isLoading) return;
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

function createHook(callbacks: asyncHooks.HookCallbacks): asyncHooks.AsyncHook {
  // Older versions of Node.js ignore this option.
  const options = { trackPromises: false, ...callbacks };
  return asyncHooks.createHook(options);
}

/** Whether the running JavaScript was called by a native function that is not part of Node.js. */
function isAddonOnStack(): boolean {
  const visible = countNativeCalls();
  // V8 omits the functions of addons from stack traces, but not its own, such as `Array.map`.
  setFlagsFromString('--experimental-stack-trace-frames');
  try {
    return countNativeCalls() > visible;
  } finally {
    setFlagsFromString('--no-experimental-stack-trace-frames');
  }
}

function countNativeCalls(): number {
  const { prepareStackTrace, stackTraceLimit } = Error;
  Error.prepareStackTrace = (_, frames) => frames;
  Error.stackTraceLimit = Number.POSITIVE_INFINITY;
  const frames = new Error('stack probe').stack as unknown as NodeJS.CallSite[];
  Object.assign(Error, { prepareStackTrace, stackTraceLimit });
  const isCalledByNode = (at: number): boolean => frames[at + 1]?.getFileName()?.startsWith('node:') === true;
  return frames.filter((frame, at) => frame.getLineNumber() === null && !isCalledByNode(at)).length;
}

const NODE_TYPES: ReadonlySet<string> = new Set([
  ...Object.keys(asyncHooks.asyncWrapProviders ?? {}),
  'Immediate',
  'TickObject',
  'Timeout',
]);
