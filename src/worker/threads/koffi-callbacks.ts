import { executionAsyncId } from 'node:async_hooks';
import { isRecord } from '../../base/index.js';

/**
 * Tracks whether native threads can call JavaScript through koffi. With its first callback, koffi creates an unreferenced
 * thread-safe function, the broker, and never releases it. No general rule can ignore such a function: a native thread
 * that calls it after this thread has ended crashes the process.
 *
 * The broker delivers registered callbacks, which are counted here, and those of asynchronous calls, which are operations
 * themselves.
 */
export class KoffiCallbacks {
  private readonly brokerIds = new Set<number>();
  private isWatching = false;
  private registered = 0;

  get mayCallBack(): boolean {
    return this.registered > 0 || this.brokerIds.has(executionAsyncId());
  }

  /** Call it with the exports of each addon, before other code can use them. */
  watch(addon: unknown): void {
    if (!isKoffi(addon)) return;
    const { register, unregister } = addon;
    addon.register = (...args) => {
      const callback = register(...args);
      this.registered += 1;
      return callback;
    };
    addon.unregister = (...args) => {
      unregister(...args);
      this.registered -= 1;
    };
    this.isWatching = true;
  }

  /** Returns whether a new asynchronous resource is a broker, which {@link mayCallBack} then covers. */
  adopt(id: number, type: string): boolean {
    const isBroker = this.isWatching && type === 'Koffi Async Callback Broker';
    if (isBroker) this.brokerIds.add(id);
    return isBroker;
  }
}

type Koffi = Record<'register' | 'unregister', (...args: unknown[]) => unknown>;

/** Not by the name of its file, which a bundler can change. */
function isKoffi(addon: unknown): addon is Koffi {
  return isRecord(addon) && ['proto', 'register', 'unregister'].every((name) => typeof addon[name] === 'function');
}
