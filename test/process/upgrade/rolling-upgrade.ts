import { fileURLToPath } from 'node:url';
import { expect } from 'chai';
import { COMMAND_LEVEL } from '../../../src/metadata/index.js';
import { type Build, buildOf, hasCommit } from '../../compat/releases.js';
import { OPTIONAL_ADDON } from '../../support/optional-addon.js';
import { skip } from '../../support/skip.js';
import { Directors } from '../cli/directors.js';
import { Sandbox, type Started, UNDER_TEST, until } from '../cli/flotilla.js';
import { FAILOVER_TIMEOUTS } from '../cli/timeouts.js';

const DIRECTORS = ['d1', 'd2', 'd3'];
const WORKERS = ['w1', 'w2'];
const PROGRAM = fileURLToPath(new URL('client-program.js', import.meta.url));
/** The command level of each release. */
const LEVELS: Readonly<Record<string, number>> = {
  '0.1.0': 1,
  '0.2.0': 4,
  '0.3.0': 5,
  '0.4.0': 5,
  '0.5.0': 5,
  '0.6.0': 5,
  '0.7.0': 5,
};

export function describeUpgrade(
  [release, commit]: readonly [string, string],
  { withRollback }: { readonly withRollback: boolean },
): void {
  describe(`a rolling upgrade from ${release}${withRollback ? ', back, and forward again' : ''}`, function () {
    this.timeout(1_200_000);
    let site: Site | undefined;

    afterEach(async () => {
      await site?.directors.close();
      await site?.directors.sandbox.clean();
    });

    it('keeps the certificates, programs, scripts and metric names of that release working', async function () {
      if (!hasCommit(commit)) skip(this, `the git history lacks commit ${commit}`);
      expect(LEVELS, 'the command levels').to.have.property(release);
      console.log(`Upgrading from ${release}`);
      const old = buildOf(commit);
      const sandbox = new Sandbox(FAILOVER_TIMEOUTS);
      sandbox.main = old.main;
      sandbox.env = OPTIONAL_ADDON;
      // Workers of 0.1.0 have no HTTP endpoint.
      const scraped = release === '0.1.0' ? [DIRECTORS] : [DIRECTORS, WORKERS];
      site = new Site(await Directors.prepare(DIRECTORS, sandbox), old, scraped.flat());
      await site.start();
      const served: string[][] = [];
      for (const ids of scraped) served.push(await site.metricNames(ids));

      if (withRollback) {
        // A higher feature level cannot be rolled back, and the cluster adopts it once its last director supports it.
        const onTrial = LEVELS[release] === COMMAND_LEVEL ? DIRECTORS : DIRECTORS.slice(1);
        if (release === '0.3.0') expect(await site.errorOfJobs()).to.match(/on all directors: upgrade d\d/);
        for (const id of [...onTrial, ...WORKERS]) await site.replace(id, UNDER_TEST);
        for (const id of onTrial) expect(await site.clientMayBackUp(id), id).to.equal(release === '0.1.0');
        for (const id of [...onTrial, ...WORKERS]) await site.replace(id, old);
      }
      for (const id of [...DIRECTORS, ...WORKERS]) await site.replace(id, UNDER_TEST);

      await site.oldCommand('keys', 'rotate');
      await site.oldCommand('member', 'transfer', 'd1');
      await site.oldCommand('status');
      await site.oldCommand('kv', 'put', 'from/script', 'value');
      await site.oldCommand('call', 'text.count', '{"text":"a b"}');
      const members: { readonly version?: string }[] = JSON.parse(await site.oldCommand('members', '--json'));
      expect(new Set(members.map(({ version }) => version)).size).to.equal(1);
      for (const id of DIRECTORS) expect(await site.clientMayBackUp(id), id).to.equal(release === '0.1.0');
      for (const [at, ids] of scraped.entries()) {
        const names = await site.metricNames(ids);
        expect(served[at]).to.include('flotilla_calls_in_flight');
        expect(
          served[at]?.filter((name) => !names.includes(name)),
          `lost metrics of ${ids}`,
        ).to.deep.equal([]);
      }
      await site.endPrograms();
    });
  });
}

/** A cluster that an earlier release has set up, under the load of a program of that release and one of this version. */
class Site {
  readonly directors: Directors;
  private readonly old: Build;
  private readonly scraped: readonly string[];
  private readonly addresses: string;
  private readonly nodes = new Map<string, Started>();
  private readonly programs: Started[] = [];

  constructor(directors: Directors, old: Build, scraped: readonly string[]) {
    this.scraped = scraped;
    this.directors = directors;
    this.old = old;
    this.addresses = DIRECTORS.map((id) => directors.address(id)).join(',');
  }

  async start(): Promise<void> {
    await Promise.all(DIRECTORS.map((id) => this.startNode(id, this.old)));
    await Promise.all(WORKERS.map((id) => this.startNode(id, this.old)));
    const { sandbox } = this.directors;
    sandbox.main = PROGRAM;
    this.programs.push(sandbox.start([this.old.api, 'old', this.addresses]));
    this.programs.push(sandbox.start([UNDER_TEST.api, 'new', this.addresses]));
    await this.moreRounds();
  }

  /** Restarts a node with another build. After a director, the nightly backup runs. */
  async replace(id: string, build: Build): Promise<void> {
    expect((await this.nodes.get(id)?.signal('SIGTERM'))?.code).to.equal(0);
    await this.startNode(id, build);
    await this.moreRounds();
    if (DIRECTORS.includes(id)) await this.oldCommand('backup', 'nightly.backup');
  }

  /** Runs a command of the earlier release that must succeed, and returns its output. */
  async oldCommand(...args: readonly string[]): Promise<string> {
    this.directors.sandbox.main = this.old.main;
    return await this.directors.output(args);
  }

  /** What `flotilla jobs` of this version prints on stderr. */
  async errorOfJobs(): Promise<string> {
    this.directors.sandbox.main = UNDER_TEST.main;
    return (await this.directors.run(['jobs'])).stderr;
  }

  /** Whether this director serves a backup to `client.crt`. The CLI would choose the leader. */
  async clientMayBackUp(id: string): Promise<boolean> {
    const admin = (await this.directors.client()).admin(this.directors.address(id));
    try {
      for await (const chunk of admin.backup({ timeoutMs: 60_000 })) expect(chunk).to.be.instanceOf(Uint8Array);
      return true;
    } catch (error) {
      expect(error).to.include({ reason: 'FORBIDDEN' });
      return false;
    }
  }

  /** The names of the metrics that these nodes serve, including those without a sample at the moment. */
  async metricNames(ids: readonly string[]): Promise<string[]> {
    const names = new Set<string>();
    for (const id of ids) {
      const [, address] = / http=(\S+)/.exec(this.nodes.get(id)?.stdout ?? '') ?? [];
      const text = await (await fetch(`http://${address}/metrics`)).text();
      for (const [name] of text.matchAll(/(?<=^# TYPE )\w+/gm)) names.add(name);
    }
    return [...names];
  }

  async endPrograms(): Promise<void> {
    for (const program of this.programs) {
      program.child.stdin.end();
      const { code, stderr } = await program.ended;
      expect(code, stderr).to.equal(0);
    }
  }

  private async startNode(id: string, { main }: Build): Promise<void> {
    const { directors } = this;
    directors.sandbox.main = main;
    const worker = ['worker', '--id', id, '--listen', '127.0.0.1:0', '--join', this.addresses];
    if (this.scraped.includes(id)) worker.push('--http', '0');
    const node = WORKERS.includes(id) ? directors.sandbox.start(worker) : directors.launch(id, ...directors.peers());
    this.nodes.set(id, node);
    await node.sees(/^flotilla: ready .*\n/m);
  }

  private async moreRounds(): Promise<void> {
    const goals = this.programs.map((program) => ({ program, goal: program.stdout.length + 4 * 'round\n'.length }));
    for (const { program, goal } of goals) {
      await until(() => program.stdout.length >= goal || program.child.exitCode !== null);
      expect(program.child.exitCode, program.stderr).to.equal(null);
    }
  }
}
