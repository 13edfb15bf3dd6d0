import { expect } from 'chai';
import { PACKAGE_VERSION } from '../../../src/base/version.js';
import { LATEST_RELEASE } from '../../compat/releases.js';
import { type Started, until } from '../cli/flotilla.js';
import { FAILOVER_TIMEOUTS } from '../cli/timeouts.js';
import { SMALL_WINDOWS } from './application.js';
import { THIS_VERSION } from './features.js';
import { DIRECTORS, Site } from './site.js';

const WORKERS = ['w1', 'w2'];
/** The loads of `load-program.ts`. */
const LOADS = ['unary', 'queue', 'streams', 'keys', 'jobs', 'actors'];
/** The loads for which a client of this version needs directors of this version. */
const LATE_LOADS = ['jobs'];

/** A cluster of the latest release, under the load of clients of that release and of this version. */
export class RollingUpgrade {
  readonly site: Site;
  /** The running programs, and their loads. */
  private readonly programs = new Map<Started, readonly string[]>();

  private constructor(site: Site) {
    this.site = site;
  }

  static async prepare(test: Mocha.Context, protocol: 'quic' | 'tcp'): Promise<RollingUpgrade> {
    const env = { FLOTILLA_PROTOCOL: protocol, LEASE_MS: '60000' };
    const options = { ...FAILOVER_TIMEOUTS, transport: SMALL_WINDOWS };
    return new RollingUpgrade(await Site.prepare(test, LATEST_RELEASE, options, env));
  }

  async start(): Promise<void> {
    const { site } = this;
    await site.start(DIRECTORS, LATEST_RELEASE);
    await site.permitWorkers(LATEST_RELEASE);
    await this.startWorkers(WORKERS, LATEST_RELEASE);
    const earlyLoads = LOADS.filter((load) => !LATE_LOADS.includes(load));
    this.startLoads(LATEST_RELEASE, LOADS);
    this.startLoads(THIS_VERSION, earlyLoads);
    await this.moreRounds();
  }

  /** Runs the remaining loads of this version during `steps`. All directors must have been upgraded. */
  async withLateLoads(steps: () => Promise<void>): Promise<void> {
    const program = this.startLoads(THIS_VERSION, LATE_LOADS);
    await this.moreRounds();
    await steps();
    await this.endLoads(program);
  }

  /** Replaces the directors one at a time. With `eachLeads`, all of them lead the mixed cluster after the first replacement. */
  async replaceDirectors(release: string, { eachLeads = false } = {}): Promise<void> {
    for (const id of DIRECTORS) {
      await this.site.stop(id);
      await this.site.start([id], release);
      await this.moreRounds();
      if (eachLeads && id === DIRECTORS[0]) for (const leader of DIRECTORS) await this.transferTo(leader);
    }
  }

  async replaceWorkers(release: string): Promise<void> {
    for (const id of WORKERS) {
      await this.site.stop(id);
      await this.startWorkers([id], release);
      await this.moreRounds();
    }
  }

  /** Checks that all nodes report the version of this release. */
  async expectNodesOf(release: string): Promise<void> {
    const version = release === THIS_VERSION ? PACKAGE_VERSION : release;
    const members: { id: string; version: string }[] = JSON.parse(await this.site.output(release, 'members', '--json'));
    expect(members.map((member) => `${member.id} ${member.version.replace(/\+.*/, '')}`)).to.have.members(
      [...DIRECTORS, ...WORKERS].map((id) => `${id} ${version}`),
    );
  }

  /** Ends the load, and checks that no call, job or occurrence of the schedule has failed or has run twice. */
  async finish(): Promise<void> {
    for (const program of this.programs.keys()) await this.endLoads(program);
    for (const runs of [this.site.printed('run '), await this.site.ticksUntilNow()]) {
      expect(runs).to.not.have.lengthOf(0);
      expect(runs).to.deep.equal([...new Set<unknown>(runs)]);
    }
  }

  private startLoads(release: string, loads: readonly string[]): Started {
    const program = this.site.startProgram('load-program.js', release, ...loads);
    this.programs.set(program, loads);
    return program;
  }

  private async endLoads(program: Started): Promise<void> {
    this.programs.delete(program);
    program.child.stdin.end();
    const { code, stderr } = await program.ended;
    expect(code, stderr).to.equal(0);
  }

  private async transferTo(id: string): Promise<void> {
    await this.site.output(LATEST_RELEASE, 'member', 'transfer', id);
    await this.moreRounds();
  }

  private startWorkers(ids: readonly string[], release: string): Promise<void> {
    return this.site.start(ids, release, '--drain-timeout', '50000');
  }

  /** Waits until each load of each client has done a whole round that began after this call. */
  private async moreRounds(): Promise<void> {
    const goals = [...this.programs].flatMap(([program, loads]) =>
      loads.map((load) => ({ program, load, goal: roundsOf(program, load) + 2 })),
    );
    await until(() => {
      for (const { child, stderr } of this.programs.keys())
        expect(child.exitCode ?? child.signalCode, stderr).to.equal(null);
      return goals.every(({ program, load, goal }) => roundsOf(program, load) >= goal);
    });
  }
}

function roundsOf(program: Started, load: string): number {
  return program.stdout.split('\n').filter((line) => line === load).length;
}
