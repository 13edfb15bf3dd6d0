import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { CommandFailure } from '../failure.js';
import { printError } from '../output/print.js';

export interface CargoOptions {
  readonly cwd: string;
  readonly env: NodeJS.ProcessEnv;
  /** Stops Cargo and the compilers that it has started. */
  readonly signal: AbortSignal;
  /** Receives each line of the standard output. */
  readonly onOutput?: (line: string) => void;
  /** Receives the first word of each status line, such as `Compiling` or `Blocking`. */
  readonly onStatus?: (status: string) => void;
  /** Called before Cargo's diagnostics are printed. */
  readonly onFailure?: () => void;
}

/**
 * Runs a Cargo command with the versions of the lockfile, and resolves to its standard output. If it fails, its
 * diagnostics go to stderr, because a log file would be lost with a container.
 *
 * @throws CommandFailure `BUILD_FAILED` or `INTERRUPTED`
 */
export async function cargo(command: string, args: readonly string[], options: CargoOptions): Promise<string> {
  const { cwd, env, signal, onOutput, onStatus, onFailure } = options;
  if (signal.aborted) throw interrupted(signal);
  // Cargo does not pass a signal on to the compilers, so they get a process group.
  const detached = process.platform !== 'win32';
  const child = spawn('cargo', [command, '--locked', '--color=never', ...args], {
    cwd,
    env,
    detached,
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  const output: string[] = [];
  const diagnostics: string[] = [];
  createInterface({ input: child.stdout }).on('line', (line) => {
    output.push(line);
    onOutput?.(line);
  });
  createInterface({ input: child.stderr }).on('line', (line) => {
    const status = /^ +(Blocking|Compiling|Downloaded|Downloading|Updating) /.exec(line)?.[1];
    if (status === undefined) diagnostics.push(line);
    else onStatus?.(status);
  });
  const stop = (): void => {
    try {
      if (child.pid !== undefined) process.kill(detached ? -child.pid : child.pid, 'SIGTERM');
    } catch {
      // It has ended already.
    }
  };
  signal.addEventListener('abort', stop);
  process.on('exit', stop);
  try {
    const [code, killedBy] = await once(child, 'close');
    if (signal.aborted) throw interrupted(signal);
    if (code === 0) return output.join('\n');
    onFailure?.();
    for (const line of diagnostics.slice(-DIAGNOSTIC_LINES_MAX)) printError(line);
    const cause = diagnostics.find((line) => line.startsWith('error')) ?? killedBy ?? `exit code ${code}`;
    throw new CommandFailure(`cargo failed (${cause}); fix the cause, and run the command again`, 'BUILD_FAILED');
  } finally {
    signal.removeEventListener('abort', stop);
    process.off('exit', stop);
  }
}

function interrupted({ reason }: AbortSignal): CommandFailure {
  return new CommandFailure(`the build was stopped by ${reason}; run the command again to continue`, 'INTERRUPTED');
}

const DIAGNOSTIC_LINES_MAX = 100;
