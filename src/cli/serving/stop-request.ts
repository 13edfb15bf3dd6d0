import { printError } from '../output/print.js';

export interface StopOptions {
  /** The result of {@link parentRequest}, for a process that its parent stops. */
  readonly parent?: Promise<string> | undefined;
  /** Called before a second signal ends the process immediately. */
  readonly onForce?: () => void;
}

/**
 * Waits for a request to stop this process: SIGTERM, SIGINT (Ctrl-C), SIGHUP, SIGBREAK (Ctrl-Break on Windows), or that of
 * its parent. A second signal ends the process immediately with exit code 1.
 */
export class StopRequest {
  /** Resolves with the signal, or with a text that names another cause. */
  readonly requested: Promise<string>;
  private readonly controller = new AbortController();
  private readonly onForce: () => void;
  private readonly hasParent: boolean;
  private isSignalled = false;

  constructor({ parent, onForce = () => undefined }: StopOptions = {}) {
    const { signal } = this.controller;
    this.onForce = onForce;
    this.hasParent = parent !== undefined;
    this.requested = new Promise((resolve) => signal.addEventListener('abort', () => resolve(String(signal.reason))));
    for (const name of SIGNALS) process.on(name, this.onSignal);
    void parent?.then((cause) => {
      if (signal.aborted) return;
      this.controller.abort(cause);
      // A service module cleans up in its SIGTERM listener, however the request to stop arrives.
      for (const listener of process.rawListeners('SIGTERM')) {
        if (listener !== this.onSignal) listener.call(process, 'SIGTERM');
      }
    });
  }

  /** Aborted when a stop is requested. */
  get signal(): AbortSignal {
    return this.controller.signal;
  }

  /** Restores the default signal handling. */
  release(): void {
    for (const name of SIGNALS) process.off(name, this.onSignal);
  }

  private readonly onSignal = (name: NodeJS.Signals): void => {
    // Windows sends these keys to every process of the console. The parent receives them too, and stops its children in order.
    if (this.hasParent && process.platform === 'win32' && (name === 'SIGINT' || name === 'SIGBREAK')) return;
    // The parent's request is not counted: a service manager signals the parent and its children together.
    if (this.isSignalled) {
      printError(`flotilla: ${name} again: exiting immediately`);
      this.onForce();
      process.exit(1);
    }
    this.isSignalled = true;
    this.controller.abort(name);
  };
}

/**
 * Implements `--exit-with-parent`; `undefined` without that flag. Resolves with the cause when the parent process sends
 * {@link SHUTDOWN} over the IPC channel, or ends, which closes the channel.
 */
export function parentRequest({ exitWithParent }: { readonly exitWithParent: boolean }): Promise<string> | undefined {
  if (!exitWithParent) return undefined;
  return new Promise((resolve) => {
    const onEnd = (): void => resolve('the exit of the parent process');
    if (process.connected === true) process.once('disconnect', onEnd);
    else onEnd();
    process.on('message', (message) => {
      if (message === SHUTDOWN) resolve('a request from the parent process');
    });
    // An open channel would keep this process running.
    process.channel?.unref();
  });
}

/** The IPC message that drains a child. A signal cannot do that on Windows, where sending one kills the process. */
export const SHUTDOWN = 'shutdown';

const SIGNALS = ['SIGTERM', 'SIGINT', 'SIGHUP', 'SIGBREAK'] as const;
