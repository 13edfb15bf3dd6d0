import { AddonActivity } from './addon-activity.js';
import { probeStack, type Verdict } from './addon-stack.js';
import { CAN_INTERRUPT, PHASE, SHARED } from './messages.js';
import type { ThreadData } from './worker-link.js';

/**
 * Prepares this thread to end without harm to its addons, and returns the function that ends it at the next safe moment.
 * That needs the event loop; `ThreadStopper` ends a thread that blocks it.
 *
 * @param isBusy whether a handler is running
 */
export function prepareThreadExit({ port, shared, flagLock }: ThreadData, isBusy: () => boolean): () => void {
  const addons = new AddonActivity(() => Atomics.store(shared, SHARED.hasAddon, 1));
  const assess = (): Verdict => (addons.canInterrupt() ? probeStack(flagLock) : 'unsafe');
  Reflect.set(globalThis, Symbol.for(CAN_INTERRUPT), assess);
  afterExitListeners(() => endInspections(shared));

  let delayMs = 0;
  const check = (): void => {
    Atomics.add(shared, SHARED.exitChecks, 1);
    const mustWait = isBusy() ? addons.mayCallBack : addons.hasWork;
    if (!mustWait) process.exit();
    // Listing the handles takes milliseconds, and an addon can keep one forever.
    delayMs = Math.min(delayMs + CHECK_MS, CHECK_MAX_MS);
    setTimeout(check, delayMs).unref();
  };
  return () => {
    // An event loop that ends by itself has no native work left, but a handler may still wait for a native thread.
    port.unref();
    process.on('beforeExit', () => {
      if (isBusy() && addons.hasOperations) port.ref();
    });
    addons.onResult = () => {
      if (assess() === 'safe') process.exit();
    };
    // A busy thread first collects its killed children, which would otherwise remain as zombies.
    if (isBusy()) setTimeout(check, CHECK_MS);
    else setImmediate(check);
  };
}

/** A listener would run before those of the module, which can hang, and must then be interrupted. */
function afterExitListeners(callback: () => void): void {
  const { emit } = process;
  process.emit = ((...args: unknown[]) => {
    try {
      return Reflect.apply(emit, process, args);
    } finally {
      if (args[0] === 'exit') callback();
    }
  }) as typeof emit;
}

/** Waits for a running inspection, which the thread answers meanwhile, and prevents further ones. */
function endInspections(shared: Int32Array): void {
  while (Atomics.compareExchange(shared, SHARED.phase, PHASE.running, PHASE.exiting) === PHASE.inspected) {
    Atomics.wait(shared, SHARED.phase, PHASE.inspected);
  }
}

const CHECK_MS = 25;
const CHECK_MAX_MS = 1_000;
