import { RpcError, type Timer } from '../../base/index.js';
import { type Metric, single } from '../../observability/index.js';
import type { CallPeer, Headers } from '../../rpc/index.js';
import type { ConfigureRequest, JobRequest } from '../protocol/messages.js';
import type { JobObstacles, UnservedJobs } from '../protocol/obstacles.js';
import { ADMINISTER } from '../protocol/permissions.js';
import { hasEnded, JOB_STATES, type JobSettings, type JobState } from '../protocol/status.js';
import { Changes } from './changes.js';
import { Claims } from './claims.js';
import type { BrokerDependencies } from './dependencies.js';
import { Dispatcher } from './dispatcher.js';
import { Duplicates } from './duplicates.js';
import { Expiry } from './expiry.js';
import { Families } from './families.js';
import { JobAccess, maySeeFilter, requesterOf } from './job-access.js';
import { DEFAULT_SETTINGS, type JobQueue } from './job-queue.js';
import { JobQuota } from './job-quota.js';
import { JobTable } from './job-table.js';
import { Journal } from './journal.js';
import { Placement } from './placement.js';
import { Queries } from './queries.js';
import { queueRows } from './queue-rows.js';
import { QuotaWatch } from './quota-watch.js';
import { type CheckedRequest, checkRequest } from './requests.js';
import { ServedMethods } from './served-methods.js';
import { Submissions } from './submissions.js';
import { UnsentClaims } from './unsent-claims.js';
import { UnservedWatch } from './unserved-watch.js';
import { WorkerLinks } from './worker-links.js';
import { WorkerRequests } from './worker-requests.js';

/** Serves the jobs of the cluster on the leading director, until that stops leading or a write fails. */
export class JobBroker {
  private readonly deps: BrokerDependencies;
  private readonly ended: AbortSignal;
  private readonly table: JobTable;
  private readonly quota: JobQuota;
  private readonly quotaWatch: QuotaWatch;
  private readonly unserved: UnservedWatch;
  private readonly links: WorkerLinks;
  private readonly placement: Placement;
  private readonly claims: Claims;
  private readonly families: Families;
  private readonly dispatcher: Dispatcher;
  private readonly workers: WorkerRequests;
  private readonly changes: Changes;
  private readonly submissions: Submissions;
  private readonly queries: Queries;
  private readonly expiry: Expiry;
  private timer: Timer | undefined;
  private timerMs = Number.POSITIVE_INFINITY;
  private sweptMs = Number.NEGATIVE_INFINITY;

  private constructor(deps: BrokerDependencies, ending: AbortController) {
    this.deps = deps;
    this.ended = ending.signal;
    const { clock } = deps;
    this.table = new JobTable(new Journal(deps.metadata, clock, ending), clock);
    this.quota = new JobQuota(deps, this.table);
    this.quotaWatch = new QuotaWatch(deps, this.table, this.quota);
    this.unserved = new UnservedWatch(deps);
    this.links = new WorkerLinks(deps);
    this.placement = new Placement(deps, this.links);
    this.claims = new Claims(deps, this.table, this.links, this.placement);
    const { table, quota, claims, placement, unserved } = this;
    const unsent = new UnsentClaims(clock, table.journal, claims, this.ended, () => this.dispatch());
    claims.onSendable = (link) => unsent.watch(link);
    this.families = new Families(clock, table, claims, this.links);
    this.dispatcher = new Dispatcher(clock, table, quota, placement, claims);
    this.workers = new WorkerRequests(deps, table, quota, this.links, claims);
    const methods = new ServedMethods(deps.registry);
    const access = new JobAccess(methods);
    const duplicates = new Duplicates(clock, table, claims, access);
    this.submissions = new Submissions(deps, table, quota, this.families, duplicates, methods);
    this.changes = new Changes(deps, table, quota, claims, this.families, access);
    this.queries = new Queries(table, clock, access, { quota, claims, placement, unserved });
    this.expiry = new Expiry(table, quota);
  }

  /**
   * Fences earlier brokers and loads the jobs.
   *
   * @param ending ends the broker, with an `RpcError`. The broker aborts it too, when it fails.
   */
  static async open(deps: BrokerDependencies, ending: AbortController): Promise<JobBroker> {
    const broker = new JobBroker(deps, ending);
    const { table, links, ended } = broker;
    await table.journal.takeOver();
    await broker.claims.load();
    if (table.journal.outOfSpace === undefined) await broker.families.completeCancellations();
    await broker.unserved.recall(table);
    ended.throwIfAborted();
    // The previous leader may have renewed any claim just before it ended, so all leases start again.
    for (const link of links.byName.values()) link.heardMs = deps.clock.nowMs();
    const watch = deps.registry.watch(deps.registry.revision, () => broker.tickIn(REGISTRY_BATCH_MS));
    ended.addEventListener('abort', () => {
      if (watch.type === 'watching') watch.stop();
      broker.timer?.cancel();
      links.close();
      deps.reportQueues([]);
    });
    broker.tick();
    return broker;
  }

  /** Resolves when everything that the reply says is committed. */
  async handle({ operation, input, headers }: JobRequest, peer: CallPeer, signal?: AbortSignal): Promise<unknown> {
    this.ended.throwIfAborted();
    const request = checkRequest(operation, input);
    if ('method' in request.input) peer.demand(`call:${request.input.method}`);
    if (request.operation === 'take' || request.operation === 'report') {
      if (peer.role !== 'worker') throw RpcError.of('FORBIDDEN', 'only workers run jobs');
      const reply =
        request.operation === 'take'
          ? this.workers.take(request.input, peer)
          : this.workers.report(request.input, peer);
      this.dispatch();
      // An ended broker answers the polls that it holds, and must not renew their claims.
      return await reply.finally(() => this.ended.throwIfAborted());
    }
    if ('sending' in request.input) this.table.copies.admit(request.input);
    if (request.operation === 'stage') {
      this.submissions.staged.add(request.input, peer);
      return {};
    }
    const { proposals } = this.table.journal;
    const answer = this.answer(request, peer, headers, signal);
    // Before the first await, so that a new job and its claim share one write.
    this.dispatch();
    const reply = await answer;
    this.dispatch();
    await this.table.journal.confirmed(proposals);
    return reply;
  }

  /** `undefined` if there are none. @param peer who asks, unless that is the director's own process */
  obstacles(peer?: CallPeer): JobObstacles | undefined {
    const isShown = ({ method, filter }: UnservedJobs): boolean =>
      peer === undefined ||
      maySeeFilter(this.table.queues.get(method)?.waitingCounts, filter, { peer, user: undefined });
    const unserved = this.unserved
      .list()
      .slice(0, OBSTACLES_MAX)
      .map((jobs) => (isShown(jobs) ? jobs : { ...jobs, filter: '' }));
    const fullShares = this.quotaWatch.list('full');
    const fillingShares = this.quotaWatch.list('filling');
    if (unserved.length + fullShares.length + fillingShares.length === 0) return undefined;
    return { unserved, fullShares, fillingShares };
  }

  metrics(): Metric[] {
    const queues = [...this.table.queues.values()];
    const by = (states: readonly JobState[], read: (queue: JobQueue, state: JobState) => number): Metric['samples'] =>
      queues.flatMap((queue) =>
        states.map((state) => ({ labels: { method: queue.method, state }, value: read(queue, state) })),
      );
    const outcomes = by(JOB_STATES.filter(hasEnded), (queue, state) => queue.outcomes.of(state));
    return [
      {
        name: 'jobs',
        type: 'gauge',
        help: 'Jobs that the directors store, including ended ones until they expire. Only the leader reports them.',
        samples: by(JOB_STATES, ({ counts }, state) => counts[state]),
      },
      { name: 'jobs_ended_total', type: 'counter', help: 'Jobs that have ended under this leader.', samples: outcomes },
      single('gauge', 'jobs_bytes', 'What the stored jobs use of their quota.', this.table.bytes),
      single('gauge', 'jobs_quota_bytes', 'Maximum size of all stored jobs: metadata.jobBytesMax.', this.deps.bytesMax),
    ];
  }

  private answer(
    { operation, input }: CheckedRequest,
    peer: CallPeer,
    headers: Headers,
    signal?: AbortSignal,
  ): unknown {
    const { queries, submissions } = this;
    const { copies } = this.table;
    if (operation === 'session') return copies.renew(input, this.deps.random);
    if (operation === 'submit') return submissions.submit(input, peer, headers);
    if (operation === 'wait') return queries.wait(input, peer, signal);
    if (operation === 'get') return queries.get({ askedWith: headers, ...input }, peer);
    if (operation === 'list') return queries.list(input, requesterOf(peer, headers), signal);
    if (operation === 'children') return queries.children({ askedWith: headers, ...input }, peer, signal);
    if (operation === 'change') {
      const request = { askedWith: headers, ...input };
      return copies.once(input, () => this.changes.apply(request, peer)).then(() => queries.brief(request, peer));
    }
    if (operation === 'configure') return this.configure(input, peer);
    return queries.queues(requesterOf(peer, headers), signal);
  }

  /** Settings affect every submitter's jobs, so the permission to call the method only allows reading them. */
  private async configure(request: ConfigureRequest, peer: CallPeer): Promise<JobSettings> {
    const { method, settings: changes } = request;
    if (Object.keys(changes).length === 0) return this.table.queues.get(method)?.settings ?? DEFAULT_SETTINGS;
    if (!peer.may(ADMINISTER)) peer.demand(`configure:${method}`);
    this.quota.checkWrite();
    const queue = this.submissions.queueOf(method, peer);
    await this.table.copies.once(request, async () => this.table.configure(queue, changes));
    return queue.settings;
  }

  /** Starts what the latest changes have made possible. */
  private dispatch(): void {
    const { touched } = this.table;
    if (touched.size === 0 || this.ended.aborted) return;
    for (const queue of touched) {
      this.dispatcher.dispatch(queue);
      const { rate, counts, settings } = queue;
      if (counts.waiting + counts.running > 0) this.tickIn(SWEEP_MS);
      if (counts.waiting > 0 && !settings.paused && rate !== undefined && rate.tokens < 1) {
        this.tickIn((1_000 * (1 - rate.tokens)) / settings.ratePerSecond);
      }
      this.tickIn(queue.nextEventMs - this.deps.clock.wallMs());
    }
    touched.clear();
  }

  /** Timers do not follow the wall clock when it is set, so it is checked once a minute. */
  private tickIn(delayMs: number): void {
    const { clock } = this.deps;
    const boundedMs = Math.ceil(Math.min(Math.max(1, delayMs), 60_000));
    if (clock.nowMs() + boundedMs >= this.timerMs) return;
    this.timerMs = clock.nowMs() + boundedMs;
    this.timer?.cancel();
    this.timer = clock.setTimer(boundedMs, () => this.tick(), { unref: true });
  }

  private tick(): void {
    const { table, deps } = this;
    const wallMs = deps.clock.wallMs();
    this.timerMs = Number.POSITIVE_INFINITY;
    for (const queue of table.queues.values()) {
      for (let left = JOBS_PER_TICK; left > 0; left -= 1) {
        const due = queue.due(wallMs);
        if (due !== undefined) table.promote(due);
        if (!this.expiry.expireNext(queue, wallMs) && due === undefined) break;
      }
      table.dropIfUnused(queue);
      table.touched.add(queue);
    }
    const { journal } = table;
    const isSweep = deps.clock.nowMs() - this.sweptMs >= SWEEP_MS / 2;
    if (isSweep) {
      this.sweptMs = deps.clock.nowMs();
      this.workers.storeProgress();
      this.workers.expire();
      this.unserved.update(table.queues.values());
      this.quotaWatch.update();
      deps.reportQueues(queueRows(table.queues.values(), this.claims, this.links, wallMs));
      if (journal.outOfSpace !== undefined) journal.probe().catch(() => undefined);
    }
    if (!isSweep || this.links.byName.size > 0 || journal.outOfSpace !== undefined) this.tickIn(SWEEP_MS);
    this.dispatch();
  }
}

const OBSTACLES_MAX = 100;
const SWEEP_MS = 1_000;
const REGISTRY_BATCH_MS = 10;
const JOBS_PER_TICK = 1_000;
