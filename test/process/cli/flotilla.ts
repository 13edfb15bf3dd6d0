/** Runs `flotilla` in child processes, as users do. */
import { type ChildProcessByStdio, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Readable, Writable } from 'node:stream';
import { fileURLToPath } from 'node:url';
import { stringify } from 'smol-toml';
import type { Options } from '../../../src/config/index.js';
import { type Build, CURRENT } from '../../compat/releases.js';
import { temporaryDirectory } from '../../support/certs.js';
import { WITHOUT_EXTRA_AUTHORITIES } from '../../support/processes.js';
import { expectExit } from './exit.js';
import { PATIENT_TIMEOUTS } from './timeouts.js';

const ROOT = new URL('../../../../', import.meta.url);
/** The package is what users run, and starts in a third of the time. If it is outdated, the compiled modules stand in. */
export const UNDER_TEST: Build = isPackageCurrent()
  ? {
      dir: fileURLToPath(ROOT),
      main: fileURLToPath(new URL('lib/flotilla.js', ROOT)),
      api: new URL('lib/index.js', ROOT).href,
    }
  : { ...CURRENT, dir: fileURLToPath(new URL('dist', ROOT)) };
/** What a module given to `--service` imports. */
export const PUBLIC_API = UNDER_TEST.api;
/** The module with the services of workers without `--service`. */
export const BUILTIN_SERVICES = new URL('dist/src/cli/serving/builtin-services.js', ROOT).href;

/** Whether `lib` is newer than all sources, and than the commit that the compiled modules report as their version. */
function isPackageCurrent(): boolean {
  const root = fileURLToPath(ROOT);
  const changedMs = (...path: string[]) => statSync(join(root, ...path), { throwIfNoEntry: false })?.mtimeMs ?? 0;
  const sources = readdirSync(join(root, 'src'), { recursive: true, encoding: 'utf8' });
  const builtMs = changedMs('lib/flotilla.js');
  const hasCommit = changedMs('dist/src/node/commit.txt') <= changedMs('lib/commit.txt');
  return hasCommit && sources.every((file) => changedMs('src', file) < builtMs);
}

export interface Outcome {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

export interface RunOptions {
  readonly input?: string;
  readonly env?: Readonly<Record<string, string>>;
}

/** The commands that run nodes or call workers. The others have fixed deadlines, or use no network. */
const CONFIGURED_COMMANDS = new Set(['up', 'director', 'worker', 'gateway', 'call', 'loadtest']);

/** One directory with certificates, and the processes started in it. */
export class Sandbox {
  readonly dir = temporaryDirectory();
  /** The command that is run. Another build can take its place. */
  main = UNDER_TEST.main;
  /** A command prefix, for example to enter a network namespace. */
  prefix: readonly string[] = [];
  /** Variables for every command. */
  env: Readonly<Record<string, string>> = {};
  private readonly running = new Set<Started>();
  private readonly options: Options;
  private configFile: string | undefined;

  /** @param options for its nodes and calls. A command with its own `--config` gets none of them. */
  constructor(options: Options = PATIENT_TIMEOUTS) {
    this.options = options;
  }

  /** Runs a command to completion. */
  async run(args: readonly string[], { input = '', env = {} }: RunOptions = {}): Promise<Outcome> {
    const started = this.start(args, env);
    started.child.stdin.end(input);
    return await started.ended;
  }

  /** Starts a long-running command. */
  start(args: readonly string[], env: Readonly<Record<string, string>> = {}): Started {
    const {
      FLOTILLA_CONNECT: _address,
      FLOTILLA_CONNECT_TIMEOUT: _timeout,
      FLOTILLA_LOG: _level,
      ...inherited
    } = process.env;
    const [program = '', ...words] = [...this.prefix, process.execPath, this.main, ...args, ...this.configFlags(args)];
    const child = spawn(program, words, {
      cwd: this.dir,
      // Files that a killed process leaves behind are removed with the sandbox.
      env: { ...inherited, ...WITHOUT_EXTRA_AUTHORITIES, TMPDIR: this.dir, ...this.env, ...env },
      // The channel closes when this process ends for any reason. A node with this option then stops.
      stdio: ['pipe', 'pipe', 'pipe', args.includes('--exit-with-parent') ? 'ipc' : 'ignore'],
    }) as ChildProcessByStdio<Writable, Readable, Readable>;
    const started = new Started(child);
    this.running.add(started);
    void started.ended.then(() => this.running.delete(started));
    return started;
  }

  /** Writes a file into the directory; returns its path. */
  file(name: string, text: string): string {
    const path = join(this.dir, name);
    writeFileSync(path, text);
    return path;
  }

  /**
   * Stops whatever a test left running, gracefully so that `up` stops its child processes.
   *
   * @throws Error that names each process that had to be killed; see {@link expectExit}
   */
  async clean(timeoutMs?: number): Promise<void> {
    const stopping = [...this.running].map((started) => {
      // A paused process cannot handle SIGTERM.
      if (process.platform !== 'win32') started.child.kill('SIGCONT');
      return started.signal('SIGTERM', timeoutMs);
    });
    const failures = (await Promise.allSettled(stopping)).filter((result) => result.status === 'rejected');
    if (failures.length > 0) throw new Error(failures.map(({ reason }) => reason.message).join('\n'));
  }

  private configFlags(args: readonly string[]): string[] {
    if (Object.keys(this.options).length === 0 || !CONFIGURED_COMMANDS.has(args[0] ?? '')) return [];
    if (args.some((arg) => arg.startsWith('--config'))) return [];
    this.configFile ??= this.file('.sandbox.toml', stringify(this.options));
    return ['--config', this.configFile];
  }
}

/** A running `flotilla`. */
export class Started {
  readonly child: ChildProcessByStdio<Writable, Readable, Readable>;
  stdout = '';
  stderr = '';
  readonly ended: Promise<Outcome>;
  private over = false;
  private listeners: (() => void)[] = [];

  constructor(child: ChildProcessByStdio<Writable, Readable, Readable>) {
    this.child = child;
    // The command is not required to read its input.
    child.stdin.on('error', () => undefined);
    child.stdout.setEncoding('utf8').on('data', (text: string) => {
      this.stdout += text;
      this.notify();
    });
    child.stderr.setEncoding('utf8').on('data', (text: string) => {
      this.stderr += text;
      this.notify();
    });
    this.ended = once(child, 'close').then(([code]) => {
      this.over = true;
      this.notify();
      return { code: code as number | null, stdout: this.stdout, stderr: this.stderr };
    });
  }

  /** The first match in its past or future output. Fails if it exits without one. */
  async sees(pattern: RegExp, stream: 'stdout' | 'stderr' = 'stdout'): Promise<RegExpExecArray> {
    for (;;) {
      const match = pattern.exec(this[stream]);
      if (match !== null) return match;
      if (this.over) throw new Error(`ended without ${pattern}; it printed:\n${this.stdout}\n${this.stderr}`);
      await new Promise<void>((resolve) => this.listeners.push(resolve));
    }
  }

  /** Sends a signal and waits for the process to exit. Fails if it hangs; see {@link expectExit}. */
  async signal(name: NodeJS.Signals, timeoutMs?: number): Promise<Outcome> {
    this.child.kill(name);
    return await expectExit(this.child, this.ended, () => `${this.stdout}\n${this.stderr}`, timeoutMs);
  }

  private notify(): void {
    const { listeners } = this;
    this.listeners = [];
    for (const listener of listeners) listener();
  }
}

/** Waits until `condition` holds; the test's own timeout bounds it. */
export async function until(condition: () => boolean | Promise<boolean>): Promise<void> {
  while (!(await condition())) await new Promise((resolve) => setTimeout(resolve, 50));
}

export function isRunning(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch {
    return false;
  }
}
