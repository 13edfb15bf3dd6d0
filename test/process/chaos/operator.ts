import { execFile } from 'node:child_process';
import { appendFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { stringify } from 'smol-toml';
import type { Options } from '../../../src/index.js';
import { UNDER_TEST } from '../cli/flotilla.js';
import { imageOf } from './disk/durable-image.js';
import type { ChaosNode } from './node.js';

/** Administers the directors with the `flotilla` command, in the steps that the guides give. A failed command throws. */
export class Operator {
  private readonly dir: string;
  private readonly directors: readonly ChaosNode[];
  private backupCount = 0;

  /** @param dir the directory of the run, which contains `certs` and `logs` */
  constructor(dir: string, directors: readonly ChaosNode[], options: Options) {
    this.dir = dir;
    this.directors = directors;
    writeFileSync(join(dir, CONFIG), stringify(options));
  }

  async backup(): Promise<{ readonly file: string; readonly revision: number }> {
    this.backupCount += 1;
    return JSON.parse(await this.request('backup', `${this.backupCount}.backup`));
  }

  /** Restores a file into the empty data directories. The directors then bootstrap together when they are started. */
  async restore(file: string): Promise<void> {
    await Promise.all(this.directors.map(({ dataDir }) => this.run('restore', file, '--data', dataDir)));
    const peers = Object.fromEntries(this.directors.map(({ id, address }) => [id, address]));
    for (const director of this.directors) director.formation = { peers };
  }

  /** The last revision that a stopped director has. */
  async lastRevisionOf({ dataDir }: ChaosNode): Promise<number> {
    return JSON.parse(await this.run('recover', '--data', dataDir, '--dry-run')).revision;
  }

  /** Makes a stopped director the only voter of a new cluster. */
  async recover(survivor: ChaosNode): Promise<void> {
    await this.run('recover', '--data', survivor.dataDir);
    // The command has bypassed the test disk, which now has to adopt the files.
    rmSync(imageOf(survivor.dataDir), { recursive: true });
  }

  /** Starts a director as a cluster of its own, and adds all others, whose data directories are empty. */
  async growFrom(first: ChaosNode): Promise<void> {
    first.formation = {};
    first.start();
    await first.ready();
    await this.add(this.directors.filter((director) => director !== first));
  }

  /** Gives a stopped director with an empty data directory a new membership. */
  async replace(director: ChaosNode): Promise<void> {
    await this.request('member', 'remove', director.id);
    await this.add([director]);
  }

  private async add(added: readonly ChaosNode[]): Promise<void> {
    const members = this.directors.filter((director) => !added.includes(director)).map(({ address }) => address);
    const startLearner = async (director: ChaosNode): Promise<void> => {
      await this.request('member', 'add', director.id, director.address);
      director.formation = { join: members };
      director.start();
      await director.ready();
    };
    await Promise.all(added.map(startLearner));
    await Promise.all(added.map(({ id }) => this.request('member', 'promote', id)));
  }

  private request(...args: readonly string[]): Promise<string> {
    return this.run(...args, '--config', CONFIG, '--connect', this.directors.map(({ address }) => address).join());
  }

  private async run(...args: readonly string[]): Promise<string> {
    const log = (text: string): void => appendFileSync(join(this.dir, 'logs', 'commands.log'), text);
    log(`${new Date().toISOString()} flotilla ${args.join(' ')}\n`);
    const command = [UNDER_TEST.main, ...args, '--json'];
    const { stdout, stderr } = await promisify(execFile)(process.execPath, command, { cwd: this.dir });
    log(stderr);
    return stdout;
  }
}

const CONFIG = 'operator.toml';
