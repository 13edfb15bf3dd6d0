import { type ChildProcess, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { during } from './until.js';

/** The id of a node, and the arguments for the `flotilla` command that starts it. */
export interface NodeCommand {
  readonly id: string;
  readonly args: readonly string[];
}

/** A running `flotilla` process of the demo. */
export class NodeProcess {
  readonly id: string;
  /** The address on which it listens. */
  address = '';
  private readonly child: ChildProcess;
  private readonly errors: string[] = [];
  /** Resolves to the exit code or signal: `code 0`, `SIGKILL`. */
  private readonly exit: Promise<string>;
  /** `end` or `drain` was called, so the exit is expected. */
  private isEnding = false;

  private constructor(id: string, child: ChildProcess) {
    this.id = id;
    this.child = child;
    running.add(child);
    this.exit = new Promise((resolve) => {
      const ended = (how: string): void => {
        running.delete(child);
        resolve(how);
      };
      child.once('error', (error) => ended(error.message));
      child.once('exit', (code, signal) => ended(signal ?? `code ${code}`));
    });
    this.eachLine(child.stderr, (line) => {
      if (this.errors.push(line) > ERROR_LINES) this.errors.shift();
    });
  }

  /**
   * Starts a node and resolves when it is ready.
   *
   * @throws Error when it ends before that
   */
  static async start(cli: string, { id, args }: NodeCommand): Promise<NodeProcess> {
    // With --exit-with-parent the node stops when the IPC channel closes, which happens however this process ends.
    const child = spawn(process.execPath, [cli, ...args, '--exit-with-parent', '--log-level', 'warn'], {
      stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
    });
    const node = new NodeProcess(id, child);
    const ready = () => Promise.race([node.readyAddress(), node.exit.then(() => undefined)]);
    const address = await during(`${id} is ready`, ready);
    if (address === undefined) throw new Error(await node.describeEnd());
    node.address = address;
    return node;
  }

  get pid(): number {
    return this.child.pid ?? 0;
  }

  /** Rejects when the process ends without a call of `end` or `drain`. Never resolves. */
  async unexpectedEnd(): Promise<never> {
    await this.exit;
    if (!this.isEnding) throw new Error(await this.describeEnd());
    return await new Promise<never>(() => undefined);
  }

  /** Sends a signal. Resolves to the exit code or signal with which the process ended. */
  async end(signal: NodeJS.Signals): Promise<string> {
    this.isEnding = true;
    this.child.kill(signal);
    return await this.exit;
  }

  /** Asks the process to drain. It uses IPC, because SIGTERM kills a process on Windows. Resolves like {@link end}. */
  async drain(): Promise<string> {
    this.isEnding = true;
    // Sending fails if the process has already ended, which the result reports.
    this.child.send('shutdown', () => undefined);
    return await this.exit;
  }

  /** Describes how the process ended, with the last line that it wrote to stderr. */
  private async describeEnd(): Promise<string> {
    const exit = await this.exit;
    const lastError = this.errors.at(-1);
    return `${this.id} exited with ${exit}${lastError === undefined ? '' : `: ${lastError}`}`;
  }

  private async readyAddress(): Promise<string> {
    return await new Promise((resolve) => {
      this.eachLine(this.child.stdout, (line) => {
        const address = READY.exec(line)?.[1];
        if (address !== undefined) resolve(address);
      });
    });
  }

  private eachLine(input: NodeJS.ReadableStream | null, onLine: (line: string) => void): void {
    if (input !== null) createInterface({ input }).on('line', onLine);
  }
}

/** Kills all processes that still run. */
export function killAll(): void {
  for (const child of running) child.kill('SIGKILL');
}

const READY = /^flotilla: ready .*\baddress=(\S+)/;
const ERROR_LINES = 20;
const running = new Set<ChildProcess>();
