import { type Timer, waitAtMost } from '../../base/index.js';
import { logCause } from '../readiness/monitor.js';
import { type Death, deathByError } from './death.js';
import type { CallMessage, FromRunner, Implemented } from './messages.js';
import { isInScope, killTree } from './process-tree.js';
import type { Reaper } from './reaper.js';
import { type Runtime, startProcess, startThread } from './runtimes.js';
import { Shutdown, type ShutdownHost } from './shutdown.js';
import { unpackError } from './values.js';

export interface RunnerHost extends ShutdownHost {
  readonly reaper: Reaper;
  /** The module in the runner has reported that it is unready, or ready. */
  onUnready(runner: Runner, reason: string | undefined, names: string | undefined): void;
  /** The runner takes no more calls. `crash` is set if nobody has stopped it, and no call reports the cause. */
  onLost(runner: Runner, crash: Death | undefined): void;
}

export interface RunningCall {
  /** Whether its caller still waits, with a deadline. The runner is not stopped for another call until then. */
  readonly isAwaited: boolean;
  /** Whether it is a job that waits for its children, one of which may share its runner. */
  readonly isParent: boolean;
  /** Set for a stream that is not a job. Resolves when its handler has ended. */
  readonly streamEnded?: PromiseWithResolvers<void> | undefined;
  receive(message: CallMessage): void;
  onRunnerLost(death: Death, mayHaveBegun: boolean): void;
}

/** A thread or child process that runs handlers, and the processes that those have started. */
export class Runner {
  readonly runtime: Runtime;
  /** More than one only with nested calls. */
  readonly calls = new Map<number, RunningCall>();
  /** Rejects if the runner is lost before it has loaded the module. */
  readonly loaded = Promise.withResolvers<Implemented>();
  readonly exited = Promise.withResolvers<void>();
  state: 'loading' | 'ready' | 'closing' | 'lost' = 'loading';
  private readonly host: RunnerHost;
  private readonly reported = new Set<number>();
  private listed: readonly number[] = [];
  private listing: Timer | undefined;
  private shutdown: Shutdown | undefined;
  private lastCall = 0;
  /** What the runner has reported as it exited. A killed one reports nothing. */
  private ending: { readonly lastCall: number; readonly death: Death | undefined } | undefined;

  constructor(host: RunnerHost) {
    const start = host.settings.kind === 'process' ? startProcess : startThread;
    this.host = host;
    const events = { onMessage: this.onMessage, onEnding: () => this.killChildren(), onExit: this.onExit };
    this.runtime = start(host.settings, events, host.reaper);
    if (living.add(this).size === 1) process.on('exit', killAllChildren);
    this.listChildren();
  }

  /** Whether a handler may have begun in this runner. */
  get mayHaveWorked(): boolean {
    return this.lastCall > 0 && this.mayHaveBegun(1);
  }

  /** Returns the id of the call. */
  add(call: RunningCall): number {
    this.lastCall += 1;
    this.calls.set(this.lastCall, call);
    return this.lastCall;
  }

  /** Lets an idle runner exit in order, and stops any other with `death`. Resolves when it has exited or was stopped. */
  async close(death: Death): Promise<void> {
    // Subscriptions outlast every drain, and have only just been cancelled. Other work may soon be retried elsewhere.
    const streams = [...this.calls.values()].map(({ streamEnded }) => streamEnded?.promise);
    if (streams.length > 0 && !streams.includes(undefined)) {
      const { clock, settings } = this.host;
      await waitAtMost(clock, Math.min(settings.graceMs, STREAM_END_MS_MAX), Promise.all(streams));
    }
    if (this.state === 'ready' && this.calls.size === 0) {
      this.state = 'closing';
      this.shutdown = new Shutdown(this.host, () => this.runtime.finishShutdown());
      this.runtime.beginShutdown();
      await this.shutdown.ended.promise;
    }
    this.stop(death);
  }

  /** Fails its calls with `death`. */
  stop(death: Death): void {
    if (this.state === 'lost') return;
    this.killChildren();
    this.runtime.stop();
    this.lose(death, undefined);
  }

  killChildren(): void {
    const { killPrograms } = this.host.settings;
    for (const pid of new Set([...this.reported, ...this.runtime.children()])) killTree(pid, killPrograms);
    for (const pid of [...this.reported, ...this.listed]) this.host.reaper.delete(pid);
    this.reported.clear();
  }

  private listChildren(): void {
    const { clock, reaper, settings } = this.host;
    const before = this.listed;
    this.listed = this.state === 'ready' && this.calls.size === 0 ? [] : this.runtime.children();
    for (const pid of before) if (!this.listed.includes(pid) && !this.reported.has(pid)) reaper.delete(pid);
    for (const pid of this.listed) if (!before.includes(pid)) reaper.add(pid, settings.killPrograms);
    this.listing = clock.setTimer(LIST_INTERVAL_MS, () => this.listChildren(), { unref: true });
  }

  private readonly onMessage = (message: FromRunner): void => {
    switch (message[0]) {
      case 'loaded':
        if (this.state === 'loading') this.state = 'ready';
        this.loaded.resolve(message[1]);
        break;
      case 'unreadyCause':
        logCause(this.host.logger)(message[1], message[2]);
        break;
      case 'unready':
        if (this.state === 'loading' || this.state === 'ready') this.host.onUnready(this, message[1], message[2]);
        break;
      case 'spawned':
        if (!isInScope(this.host.settings.killPrograms, message[2])) break;
        this.reported.add(message[1]);
        this.host.reaper.add(message[1], this.host.settings.killPrograms);
        if (this.state === 'lost') this.killChildren();
        break;
      case 'reaped':
        this.reported.delete(message[1]);
        this.host.reaper.delete(message[1]);
        break;
      case 'step':
        this.shutdown?.onStep(message[1]);
        break;
      case 'teardownFailed':
        this.shutdown?.onTeardownFailed(unpackError(message[1]));
        break;
      case 'exiting': {
        const [, lastCall, _exitCode, uncaught] = message;
        const death = uncaught && deathByError(unpackError(uncaught.error), uncaught.origin);
        this.ending = { lastCall, death };
        break;
      }
      default:
        this.calls.get(message[1])?.receive(message);
    }
  };

  private readonly onExit = (observed: Death): void => {
    const death = this.ending?.death ?? observed;
    const isIdle = this.state === 'ready' && ![...this.calls.keys()].some((id) => this.mayHaveBegun(id));
    this.listing?.cancel();
    if (living.delete(this) && living.size === 0) process.off('exit', killAllChildren);
    this.killChildren();
    if (this.state !== 'lost') this.lose(death, isIdle ? death : undefined);
    this.shutdown?.onExit(death);
    this.exited.resolve();
  };

  private lose(death: Death, crash: Death | undefined): void {
    this.state = 'lost';
    this.loaded.reject(death.cause);
    this.host.onLost(this, crash);
    for (const [id, call] of [...this.calls]) call.onRunnerLost(death, this.mayHaveBegun(id));
  }

  private mayHaveBegun(call: number): boolean {
    return this.ending === undefined || call <= this.ending.lastCall;
  }
}

/** `process.exit()` waits for a thread that is in `execSync`, and the reaper acts only after the exit. */
function killAllChildren(): void {
  for (const runner of living) runner.killChildren();
}

const living = new Set<Runner>();
const LIST_INTERVAL_MS = 250;
/** How long a closing worker waits for the handler of a cancelled stream. */
const STREAM_END_MS_MAX = 1_000;
