import { RpcError } from '../../../src/index.js';
import { DEFAULT_SETTINGS } from '../../../src/jobs/broker/job-queue.js';
import { type Job, type JobMethod, jobs } from '../../../src/jobs/index.js';
import { hasEnded } from '../../../src/jobs/protocol/status.js';
import { keysOf } from '../jobs/stored-keys.js';
import { sendSubmit } from './handlers.js';
import type { History, Listing, Submit } from './history.js';
import { isProtectedChild } from './invariants.js';
import {
  type Change,
  Family,
  isPrivate,
  isRoot,
  type JobName,
  KEEP_MS,
  keyOf,
  METHODS,
  type Method,
  type PlannedJob,
  type Program,
  type Step,
  type Task,
  type Tenant,
} from './program.js';
import type { Site } from './site.js';

/** Far more than the deepest family needs, with all its retries. */
const SETTLING_MS_MAX = 1_200_000;

/** Plays the clients' part of a program, and records it. */
export class Player {
  private readonly site: Site;
  private readonly history: History;
  /** The submit that has stored each root, by its key. */
  private readonly roots = new Map<string, Submit>();

  constructor(site: Site, history: History) {
    this.site = site;
    this.history = history;
  }

  async play({ steps, cleanup }: Program): Promise<void> {
    const { cluster } = this.site;
    for (const step of steps) {
      await this.take(step);
      await cluster.run(this.observe());
    }
    await this.settle(async () => [...(await this.observe()).jobs.values()].every(({ state }) => hasEnded(state)));
    await cluster.run(cleanup === 'removal' ? this.removeAll() : this.configureAll({ keepMs: KEEP_MS }));
    await this.settle(async () => (await this.list()).jobs.size === 0);
    await this.findLeftovers();
  }

  private async take(step: Step): Promise<unknown> {
    const { site } = this;
    const { cluster } = site;
    switch (step.type) {
      case 'wait':
        return await cluster.clock.advance(step.ms);
      case 'killWorker':
        return site.killWorker(step.at);
      case 'killLeader':
        return await site.killLeader();
      case 'trespass':
        // A parent may restart a child just before `bob` waits for its result.
        return await cluster.run(this.trespass(), SETTLING_MS_MAX);
      case 'configure':
        this.history.retentions.push({ ...step, atMs: this.nowMs });
        return await cluster.run(
          this.method(step.tenant, step.method).configure(step.retention).catch(unlessForbidden),
        );
      case 'submit':
        return await cluster.run(this.submit(step.tenant, step.job));
      default:
        return await cluster.run(this.change(step.tenant, step.type, step.job));
    }
  }

  private async submit(tenant: Tenant, job: PlannedJob): Promise<void> {
    const { history, site } = this;
    const submit: Submit = { job, parent: undefined, atMs: this.nowMs };
    try {
      await sendSubmit(history, site.cluster.clock, site.clients[tenant], submit);
    } catch (error) {
      history.outcomes.push({ submit, atMs: this.nowMs, reason: RpcError.from(error).reason });
    }
    if (submit.reply?.isDuplicate !== false) return;
    history.requests.push({ type: 'submit', job, atMs: submit.atMs, endMs: this.nowMs });
    if (isRoot(job)) this.roots.set(keyOf(job), submit);
  }

  private async change(tenant: Tenant, type: Change, job: JobName): Promise<void> {
    // Removing an expired root succeeds, but must not count as the cause of anything.
    if (isRoot(job) && !this.history.listings.at(-1)?.jobs.has(keyOf(job))) return;
    const atMs = this.nowMs;
    try {
      await this.handle(tenant, job)[type]();
      this.history.requests.push({ type, job, atMs, endMs: this.nowMs });
    } catch (error) {
      const { reason } = RpcError.from(error);
      // Another submitter may have taken the id of a private child.
      const isExpected =
        reason === 'JOB_UNKNOWN' || (reason === 'FORBIDDEN' && !isProtectedChild(this.history, job) && isPrivate(job));
      if (!isExpected) throw error;
    }
  }

  private async trespass(): Promise<void> {
    const { history } = this;
    for (const job of (await this.list()).jobs.values()) {
      if (!isProtectedChild(history, job)) continue;
      for (const operation of ['status', 'input', 'cancel', 'result', 'retry', 'remove'] as const) {
        // The wait for a result is only rejected when the job ends.
        if (operation === 'result' && !hasEnded(job.state)) continue;
        const isStored = async () => (await this.handle('ann', job).status()) !== undefined;
        if (!(await isStored())) break;
        const reason = await this.handle('bob', job)
          [operation]()
          .then(
            () => undefined,
            (error) => RpcError.from(error).reason,
          );
        // The job may just have expired.
        if (operation === 'remove' || (await isStored()))
          history.trespasses.push({ job, operation, reason, atMs: this.nowMs });
      }
    }
  }

  /** Records the stored jobs, and the outcomes of the roots that have ended since the last time. */
  private async observe(): Promise<Listing> {
    const { listings, outcomes } = this.history;
    const listing = await this.list();
    for (const [key, submit] of this.roots) {
      const state = listing.jobs.get(key)?.state;
      if (state === undefined || !hasEnded(state) || state === listings.at(-1)?.jobs.get(key)?.state) continue;
      const status = await this.handle('ann', submit.job).status();
      if (status !== undefined)
        outcomes.push({ submit, atMs: this.nowMs, result: status.result, reason: status.error?.reason });
    }
    listings.push(listing);
    return listing;
  }

  private async list(): Promise<Listing> {
    const lists = METHODS.map(async (method) => {
      const statuses = await this.method('operator', method).list();
      return statuses.map(({ id, state }) => ({ method, id, state }));
    });
    const all = (await Promise.all(lists)).flat();
    return { atMs: this.nowMs, jobs: new Map(all.map((job) => [keyOf(job), job])) };
  }

  /** Lets time pass until the condition holds. If it never does, an invariant reports what is left. */
  private async settle(condition: () => Promise<boolean>): Promise<void> {
    const { cluster } = this.site;
    const endMs = this.nowMs + SETTLING_MS_MAX;
    while (!(await cluster.run(condition())) && this.nowMs < endMs) await cluster.clock.advance(10_000);
  }

  private async removeAll(): Promise<void> {
    for (const job of (await this.list()).jobs.values()) await this.method('operator', job.method).get(job.id).remove();
  }

  private async configureAll(settings: { readonly keepMs: number }): Promise<void> {
    for (const method of METHODS) await this.method('operator', method).configure(settings);
  }

  private async findLeftovers(): Promise<void> {
    const { cluster, clients } = this.site;
    const { leftovers } = this.history;
    await cluster.run(this.configureAll(DEFAULT_SETTINGS));
    // The claim of a cancelled job on a killed worker is stored until its lease ends.
    await cluster.clock.advance(20_000);
    for (const { method, bytes } of await cluster.run(jobs(clients.operator).queues())) {
      if (bytes !== 0) leftovers.push(`${bytes} bytes of ${method}`);
    }
    const metrics = (await this.site.leader()).metrics();
    const bytes = metrics.find(({ name }) => name === 'jobs_bytes')?.samples[0]?.value;
    if (bytes !== 0) leftovers.push(`${bytes} bytes of the quota`);
    for (const key of Object.keys(await cluster.run(keysOf(clients.operator.admin.backup())))) {
      if (key !== '\u0000jobs/leader') leftovers.push(`the key ${JSON.stringify(key)}`);
    }
  }

  private handle(client: Tenant, { method, id }: JobName): Job<string> {
    return this.method(client, method).get(id);
  }

  private method(client: Tenant | 'operator', method: Method): JobMethod<Task, string> {
    return jobs(this.site.clients[client]).service(Family)[method];
  }

  private get nowMs(): number {
    return this.site.cluster.clock.nowMs();
  }
}

/** An invariant notices if a change that should have been forbidden has an effect. */
function unlessForbidden(error: unknown): void {
  if (RpcError.from(error).reason !== 'FORBIDDEN') throw error;
}
