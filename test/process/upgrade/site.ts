import { fileURLToPath } from 'node:url';
import { expect } from 'chai';
import type { Options } from '../../../src/config/index.js';
import { type Build, CURRENT, releaseBuild } from '../../compat/releases.js';
import { OPTIONAL_ADDON } from '../../support/optional-addon.js';
import { Directors } from '../cli/directors.js';
import { type Outcome, Sandbox, type Started, until } from '../cli/flotilla.js';
import { TICK_MS } from './application.js';
import { THIS_VERSION } from './features.js';

export const DIRECTORS = ['d1', 'd2', 'd3'];

/** The processes of a cluster whose certificates an earlier release has made. Each runs that release or this version. */
export class Site {
  readonly directors: Directors;
  readonly addresses: readonly string[];
  private readonly old: Build;
  /** The last process of each director and worker. */
  private readonly nodes = new Map<string, Started>();
  /** Includes the processes that have ended. */
  private readonly workers: Started[] = [];
  private readonly programs: Started[] = [];

  private constructor(directors: Directors, old: Build) {
    this.directors = directors;
    this.addresses = DIRECTORS.map((id) => directors.address(id));
    this.old = old;
  }

  /** @param env variables for all processes */
  static async prepare(test: Mocha.Context, release: string, options: Options, env = {}): Promise<Site> {
    const old = releaseBuild(test, release);
    const sandbox = new Sandbox(options);
    sandbox.main = old.main;
    sandbox.env = { ...OPTIONAL_ADDON, ...env };
    return new Site(await Directors.prepare(DIRECTORS, sandbox), old);
  }

  get dir(): string {
    return this.directors.sandbox.dir;
  }

  /** Starts a director, or a worker with `services.ts`. It may not be ready yet. */
  launch(id: string, release: string, ...flags: readonly string[]): Started {
    const { directors } = this;
    const build = this.build(release);
    directors.sandbox.main = build.main;
    const node = DIRECTORS.includes(id)
      ? directors.launch(id, ...directors.peers(), ...flags)
      : this.launchWorker(id, release, flags);
    this.nodes.set(id, node);
    return node;
  }

  /** Starts nodes concurrently, and waits until they are ready. */
  async start(ids: readonly string[], release: string, ...flags: readonly string[]): Promise<void> {
    await Promise.all(ids.map((id) => this.launch(id, release, ...flags).sees(/^flotilla: ready .*\n/m)));
  }

  /** Stops a node with SIGTERM, which must succeed. */
  async stop(id: string): Promise<void> {
    const { code, stderr } = await this.nodes.get(id)!.signal('SIGTERM');
    expect(code, `the exit code of ${id}, which logged:\n${stderr}`).to.equal(0);
  }

  /** Kills all nodes at the same moment, and then the programs. */
  async kill(): Promise<void> {
    await Promise.all([...this.nodes.values(), ...this.programs].map((started) => started.signal('SIGKILL')));
  }

  /** Starts a program of this folder with the API of a release. Its first argument is the list of directors. */
  startProgram(file: string, release: string, ...args: readonly string[]): Started {
    const { sandbox } = this.directors;
    sandbox.main = fileURLToPath(new URL(file, import.meta.url));
    const program = sandbox.start([this.addresses.join(','), ...args], this.variables(release));
    this.programs.push(program);
    return program;
  }

  /** Runs a command of a release. */
  async run(release: string, ...args: readonly string[]): Promise<Outcome> {
    this.directors.sandbox.main = this.build(release).main;
    return await this.directors.run(args);
  }

  /** The same for a command that must succeed. Returns its output. */
  async output(release: string, ...args: readonly string[]): Promise<string> {
    this.directors.sandbox.main = this.build(release).main;
    return await this.directors.output(args);
  }

  /** Grants the workers what the actors, schedules and jobs of `services.ts` need. */
  async permitWorkers(release: string): Promise<void> {
    const keys = ['read', 'write', 'watch'].map((verb) => `${verb}:flotilla/*`);
    await this.output(release, 'access', 'set', 'worker:*', ...keys, 'call:*');
  }

  /** The rest of each line with this prefix that any worker has printed. */
  printed(prefix: string): string[] {
    const lines = this.workers.flatMap(({ stdout }) => stdout.split('\n').slice(0, -1));
    return lines.filter((line) => line.startsWith(prefix)).map((line) => line.slice(prefix.length));
  }

  /** Waits until the schedule `tick` has caught up, and checks that it has skipped no occurrence. Returns the time of each run. */
  async ticksUntilNow(): Promise<number[]> {
    const nowMs = Date.now();
    const ticks = () => this.printed('tick ').map(Number);
    await until(() => ticks().some((atMs) => atMs > nowMs));
    const all = ticks().filter((atMs) => atMs <= nowMs);
    const distinct = [...new Set(all)].sort((a, b) => a - b);
    const [firstMs = 0] = distinct;
    const count = Math.floor((nowMs - firstMs) / TICK_MS) + 1;
    expect(distinct, 'the occurrences').to.deep.equal(Array.from({ length: count }, (_, at) => firstMs + at * TICK_MS));
    return all;
  }

  /** After a failed test, prints what the last process of each node has logged. */
  async close(test: Mocha.Test | undefined): Promise<void> {
    await this.kill();
    await this.directors.close();
    if (test?.state !== 'failed') return;
    for (const [id, { stderr }] of this.nodes) console.log(`The log of ${id}:\n${stderr}`);
  }

  private launchWorker(id: string, release: string, flags: readonly string[]): Started {
    const services = fileURLToPath(new URL('services.js', import.meta.url));
    const args = ['worker', '--id', id, '--listen', '127.0.0.1:0', '--join', this.addresses.join(',')];
    const worker = this.directors.sandbox.start([...args, '--service', services, ...flags], this.variables(release));
    this.workers.push(worker);
    return worker;
  }

  private variables(release: string): Record<string, string> {
    return { RELEASE: release, BUILD_DIR: this.build(release).dir };
  }

  private build(release: string): Build {
    return release === THIS_VERSION ? CURRENT : this.old;
  }
}
