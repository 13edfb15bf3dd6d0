import { expect } from 'chai';
import { Prng, RpcError } from '../../../src/base/index.js';
import { type Job, jobs } from '../../../src/jobs/index.js';
import type { Worker } from '../../../src/worker/index.js';
import { holdingFirstCopies } from './held-copies.js';
import { itemsOf, jobCluster, outcomesOf, type Run, Work } from './job-cluster.js';

/**
 * Submits and cancels jobs while workers are killed, drained, paused, cut off and broken, a poison job crashes them, and
 * leaders are paused and isolated. Meanwhile, a greedy client fills its quota and then loses its permission. At the end,
 * another client asks for a job that is not its own.
 * The first copies of some requests arrive after another fault. Each check names a guarantee.
 */
export async function simulateJobs(seed: number): Promise<void> {
  const world = new World(await jobCluster(`jobs-${seed}`, 3, { metadata: { jobBytesMax: '4MiB' } }), new Prng(seed));
  await world.flood();
  for (let step = 0; step < 8; step += 1) {
    await world.fault();
    if (step === seed % 8) await world.breakWorker();
    if (step === (3 * seed + 1) % 8) await world.poison();
  }
  await world.check();
  await world.deliverLate();
  await world.trespass();
}

class World {
  private readonly sim: Awaited<ReturnType<typeof jobCluster>>;
  private readonly random: Prng;
  private readonly workers: Worker[];
  private readonly gone = new Set<Worker>();
  /** Each acknowledged job, with the first outcome that its submitter has seen. */
  private readonly acknowledged = new Map<Job<string>, Promise<string>>();
  private readonly overlaps: string[] = [];
  private count = 0;

  constructor(sim: World['sim'], random: Prng) {
    this.sim = sim;
    this.random = random;
    this.workers = [sim.start(1), sim.start(2)];
    sim.hooks.onRun = (run) => {
      if (run.id === 'poison') sim.cluster.clock.setTimer(random.int(2_000), () => this.crash(run.worker));
      const rivals = sim.runs.filter(
        (other) => other.id === run.id || (run.context.fairnessKey ?? 0) === other.context.fairnessKey,
      );
      for (const other of rivals.filter((each) => this.isActive(each)))
        this.overlaps.push(`${run.id} during ${other.id}`);
    };
  }

  async flood(): Promise<void> {
    const { cluster, operator, run, advance } = this.sim;
    const { safe } = jobs(cluster.client('greedy')).service(Work);
    const submit = (id: number) =>
      safe({ data: new Uint8Array(400_000) }, { id: `greedy${id}`, delayMs: '20s' }).then(() => 'stored', reasonOf);
    const outcomes = await run(Promise.all(Array.from({ length: 11 }, (_, id) => submit(id))));
    expect(
      outcomes.filter((outcome) => outcome === 'JOBS_FULL'),
      'a backlog stays within its quota',
    ).to.have.length(4);
    expect(await run(safe.list()), 'a rejected submit stores nothing').to.have.length(7);
    await run(operator.admin.setAccess('client:greedy', []));
    await run(operator.admin.setAccess('worker:*', ['call:*']));
    await advance(1_000);
    // The result of its own job would be `FORBIDDEN` even if it could read it.
    const reads = [safe.get('greedy0').status(), safe.get('other').result(), safe.list()];
    expect(await run(Promise.all(reads.map((read) => read.catch(reasonOf)))), 'only callers read jobs').to.deep.equal(
      reads.map(() => 'FORBIDDEN'),
    );
  }

  async fault(): Promise<void> {
    const { sim, random, workers } = this;
    const { cluster } = sim;
    const parent = await sim.run(sim.work.safe({ children: [{ children: [{ ms: 1e9 }] }, { ms: 1e9 }] }));
    await this.submitFor(3_000);
    const cancel = (): Promise<unknown> => parent.cancel().catch(cancel);
    const cancelled = new Promise<void>((resolve) => cluster.clock.setTimer(random.int(3_000), resolve)).then(cancel);
    const at = random.int(workers.length);
    const [worker, kind] = [workers[at]!, random.int(6)];
    const leader = sim.leader() ?? sim.directors[0]!;
    const lasting = () => this.submitFor(random.chance(0.5) ? 3_000 : 25_000);
    if (kind <= 1) {
      if (kind === 0) sim.kill(worker);
      else await sim.run(worker.drain({ timeoutMs: 2_000 }));
      this.gone.add(worker);
      workers[at] = sim.start(1 + random.int(3));
    } else if (kind <= 3) {
      const node = kind === 2 ? worker : leader;
      cluster.pause(node);
      await lasting();
      cluster.resume(node);
      // A paused worker learns only now that it has lost its claims.
      for (const run of sim.runs) if (run.worker === node) run.hasEnded = true;
    } else {
      const { address } = kind === 4 ? worker : leader;
      const others = sim.directors.map((director) => director.address).filter((other) => other !== address);
      for (const other of others) cluster.network.cut(address, other);
      await lasting();
      for (const other of others) cluster.network.heal(address, other);
    }
    await sim.run(cancelled);
  }

  /** One worker fails every job of a method immediately, while the other needs a second for each. */
  async breakWorker(): Promise<void> {
    const { work, broken, run } = this.sim;
    await this.submitFor(15_000);
    broken.add(this.workers[this.random.int(2)]!);
    const all = await run(work.single.all(itemsOf(20, { ms: 1_000, needsBrowser: true }), { attempts: 2 }));
    expect(await run(outcomesOf(all)), 'a broken worker fails no job').to.deep.equal(all.map(() => 'succeeded'));
    broken.clear();
  }

  /** One job crashes every worker on which it starts. */
  async poison(): Promise<void> {
    const { work, run } = this.sim;
    await this.submitFor(15_000);
    const all = await run(work.safe.all([{ id: 'poison', input: { ms: 3_000 } }, ...itemsOf(80, { ms: 3_000 })]));
    const [poison, ...harmless] = await run(outcomesOf(all));
    expect(poison, 'a poison job ends').to.equal('JOB_INTERRUPTED');
    expect(harmless, 'a poison job fails no other').to.deep.equal(harmless.map(() => 'succeeded'));
  }

  async check(): Promise<void> {
    const { runs, run, advance } = this.sim;
    await advance(45_000);
    for (const [job, first] of this.acknowledged) {
      const outcome = await run(first);
      const own = runs.filter(({ id }) => id === job.id);
      expect(outcome, `no job is lost: ${job.id}`).to.not.equal('JOB_UNKNOWN');
      expect(await run(job.result().catch(reasonOf)), `a job has one outcome: ${job.id}`).to.equal(outcome);
      if (job.method === 'work.once')
        expect(own.length, `a job that is not idempotent runs at most once: ${job.id}`).to.be.at.most(1);
      if (outcome === 'JOB_CANCELLED' || (outcome === 'JOB_INTERRUPTED' && job.method === 'work.once')) continue;
      if (own.length >= 5 && (await run(job.status()))?.error?.message.startsWith('5 attempts were lost')) continue;
      expect(outcome, `a fault uses no attempt: ${job.id}`).to.match(/^\d+$/);
      expect(runs[Number(outcome)]?.id, 'a result belongs to its job').to.equal(job.id);
    }
    const children = (await run(this.sim.work.safe.list())).filter(({ parent }) => parent);
    expect([...new Set(children.map(({ state }) => state))], 'children are cancelled with their parent').to.deep.equal([
      'cancelled',
    ]);
    expect(this.overlaps, 'an attempt is aborted before the next of its job or key starts').to.deep.equal([]);
    expect(
      runs.filter(({ id }) => id.startsWith('greedy')).length,
      'a job needs the permission of its submitter',
    ).to.equal(0);
    expect(this.acknowledged.size, 'others submit beside a full backlog').to.be.above(50);
  }

  /** Another client asks for a job before it runs, and again after a fault. */
  async trespass(): Promise<void> {
    const { cluster, work, run } = this.sim;
    const submit = (by: typeof work) => by.safe({ ms: 5_000 }, { id: 'own', delayMs: 2_000 });
    const own = await run(submit(work));
    const curious = jobs(cluster.client('curious')).service(Work);
    const other = curious.safe.get('own');
    const early = [submit(curious), other.result()].map((request) => request.catch(reasonOf));
    await this.fault();
    await run(own.result());
    const answers = await run(Promise.all([...early, other.status().catch(reasonOf), other.remove().catch(reasonOf)]));
    expect(answers, 'a job belongs to its submitter').to.deep.equal(['JOB_ID_CONFLICT', ...Array(3).fill('FORBIDDEN')]);
  }

  /** A job is submitted with a transaction and removed. Its id and the key are reused before the first copies of both requests arrive. */
  async deliverLate(): Promise<void> {
    const { client, work, run } = this.sim;
    const options = { id: 'order', delayMs: 1e9 };
    const transaction = { do: [{ put: 'order', value: 'paid' }] };
    const deliver = await holdingFirstCopies(async () => {
      await run(work.safe({}, { ...options, transaction }));
      await run(work.safe.get('order').remove());
    });
    await run(client.metadata.put('order', 'refunded'));
    const again = await run(work.safe({}, options));
    await this.fault();
    await run(again.status());
    await run(deliver(this.sim.directors[this.random.int(3)]!));
    const state = [(await run(again.status()))?.state, (await run(client.metadata.get('order')))?.text()];
    expect(state, 'a late copy changes nothing').to.deep.equal(['delayed', 'refunded']);
  }

  private async submitFor(durationMs: number): Promise<void> {
    const { sim, random } = this;
    for (let left = 10; left > 0; left -= 1) {
      const method = (['safe', 'once', 'ordered'] as const)[random.int(3)]!;
      const task = {
        ms: random.int(method !== 'ordered' && random.chance(0.3) ? 40_000 : 1_500),
        ignoresSignal: random.chance(0.3),
      };
      const options = { id: `${++this.count}`, attempts: 1, fairnessKey: method === 'ordered' ? 'key' : undefined };
      const isCancelled = method !== 'ordered' && random.chance(0.15);
      const follow = async (job: Job<string>) => {
        this.acknowledged.set(job, job.result().catch(reasonOf));
        if (isCancelled) await job.cancel();
      };
      sim.work[method](task, options)
        .then(follow)
        .catch(() => undefined);
      await sim.advance(random.int(durationMs / 5));
    }
  }

  private crash(worker: Worker): void {
    this.sim.kill(worker);
    this.gone.add(worker);
    this.workers[this.workers.indexOf(worker)] = this.sim.start(1 + this.random.int(3));
  }

  private isActive({ hasEnded, worker, context }: Run): boolean {
    return !hasEnded && !context.signal.aborted && !this.gone.has(worker) && !this.sim.cluster.process(worker).isPaused;
  }
}

function reasonOf(error: unknown): string {
  return RpcError.from(error).reason;
}
