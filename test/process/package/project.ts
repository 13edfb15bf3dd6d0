import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { delimiter, join, relative } from 'node:path';
import { createInterface } from 'node:readline';
import { temporaryDirectory } from '../../support/certs.js';
import { OPTIONAL_ADDON } from '../../support/optional-addon.js';
import { expectExit } from '../cli/exit.js';
import { ROOT } from '../examples/program.js';

/** A program with its first arguments. */
export type Command = readonly [program: string, ...args: string[]];

/** A folder outside the checkout in which a user runs commands. */
export class Project {
  readonly folder = temporaryDirectory();
  private readonly env: NodeJS.ProcessEnv;

  constructor(env: NodeJS.ProcessEnv = {}) {
    folders.push(this.folder);
    this.env = { ...USER_ENV, ...env };
    this.write('package.json', JSON.stringify({ name: 'application', private: true }));
  }

  write(name: string, text: string): void {
    writeFileSync(join(this.folder, name), text);
  }

  /** The files of the installed package, by their paths in it. */
  packageFiles(): Map<string, Buffer> {
    const top = join(this.folder, 'node_modules/flotilla-rpc');
    const paths = readdirSync(top, { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile())
      .map(({ parentPath, name }) => relative(top, join(parentPath, name)))
      .filter((path) => !path.startsWith('node_modules'));
    return new Map(paths.sort().map((path) => [path, readFileSync(join(top, path))]));
  }

  /** Resolves to what a command prints on stdout. Rejects with all of its output unless it exits with 0. */
  run(...[program, ...args]: Command): Promise<string> {
    return new Promise((resolve, reject) => {
      const options = { cwd: this.folder, env: this.env, maxBuffer: 2 ** 26 };
      execFile(program, args, options, (error, stdout) => {
        if (error === null) resolve(stdout);
        else reject(new Error(`${error.message}\n${stdout}`));
      }).stdin?.end();
    });
  }

  node(...args: readonly string[]): Promise<string> {
    return this.run(process.execPath, ...args);
  }

  /** Runs the checkout's Vitest, and resolves to its report. */
  async vitest(args: string[], nodeFlags: string[] = []): Promise<{ numPassedTests: number; success: boolean }> {
    const report = join(this.folder, 'vitest-report.json');
    const flags = ['--globals', '--reporter=json', `--outputFile=${report}`];
    await this.node(...nodeFlags, join(ROOT, 'node_modules/vitest/vitest.mjs'), 'run', ...flags, ...args).catch(
      (error) => {
        throw new Error(`${error.message}\n${existsSync(report) ? readFileSync(report, 'utf8') : ''}`);
      },
    );
    return JSON.parse(readFileSync(report, 'utf8'));
  }

  /** Starts `flotilla up`, and resolves to what `flotilla call` prints for a built-in method. */
  async upAndCall(flotilla: Command): Promise<string> {
    await this.run(...flotilla, 'certs', 'init');
    const [program, ...args] = [...flotilla, 'up', '--workers', '1', '--listen', ANY_PORT, '--http', ANY_PORT];
    // A process group lets the signal reach the cluster through the package manager, as Ctrl-C does.
    const up = spawn(program, args, {
      cwd: this.folder,
      env: this.env,
      detached: true,
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    const closed = once(up, 'close');
    let output = '';
    up.stderr.on('data', (chunk) => {
      output += chunk;
    });
    try {
      for await (const line of createInterface({ input: up.stdout })) {
        output += `${line}\n`;
        if (!line.startsWith('flotilla: ready role=cluster')) continue;
        const address = /role=director id=d1 address=(\S+)/.exec(output)?.[1] ?? '';
        return await this.run(...flotilla, 'call', 'text.count', '{"text":"a b a"}', '--connect', address, '--json');
      }
      throw new Error(`flotilla up ended:\n${output}`);
    } finally {
      if (up.pid !== undefined && up.exitCode === null) process.kill(-up.pid, 'SIGTERM');
      up.stdout.resume();
      await expectExit(up, closed, () => output);
    }
  }
}

/**
 * For `after`: removes the folders of all projects. Deleting installations can take minutes on a slow disk, which would look like
 * a hang if it were left to the exit of the process.
 */
export async function removeProjects(this: Mocha.Context): Promise<void> {
  this.timeout(900_000);
  await Promise.all(folders.splice(0).map((folder) => rm(folder, { recursive: true, force: true })));
}

const folders: string[] = [];

const ANY_PORT = '127.0.0.1:0';

/** The environment without the settings and PATH entries that `npm run` adds for the checkout. */
const USER_ENV: NodeJS.ProcessEnv = {
  ...Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith('npm_'))),
  ...OPTIONAL_ADDON,
  PATH: process.env.PATH?.split(delimiter)
    .filter((folder) => !folder.startsWith(ROOT))
    .join(delimiter),
  npm_config_registry: process.env.npm_config_registry,
  npm_config_audit: 'false',
  npm_config_fund: 'false',
  npm_config_prefer_offline: 'true',
};
