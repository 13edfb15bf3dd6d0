import type { Prng } from '../../../src/base/index.js';
import { testIdentity } from '../../../src/testing/index.js';
import { Faults } from '../whole/faults.js';
import { type Machine, PORT } from '../whole/machine.js';
import { faultsOf } from '../whole/simulate.js';
import type { World } from '../whole/world.js';
import type { Application } from './application.js';
import { pick } from './generate.js';
import type { Outage } from './history.js';
import { ProgramWorker, Tenant } from './machines.js';
import { PEER_REPORT_MS, Revocation } from './revocation.js';

/** The events that a healthy cluster must hide from its callers. */
const EVENTS = ['drain', 'deploy', 'pause', 'suspend', 'death'] as const;

/** After these, callers may need time to recover, so they follow the events. */
const DISRUPTIONS = ['denial', 'revocation', 'isolation', 'faults'] as const;

export const EPISODE_KINDS = [...EVENTS, ...DISRUPTIONS] as const;

/** A period in which one kind of thing happens to the cluster. */
export interface Episode {
  readonly kind: (typeof EPISODE_KINDS)[number];
  /** What was done, and when. */
  readonly steps: string[];
  /** When the client continued after its pause, or when the worker died. */
  eventMs?: number;
  /** The machine that has lost its certificate or its permissions. */
  revoked?: Machine;
}

/**
 * Plays the episodes of a run: each event in a healthy cluster, in random order, then revocations, and then all faults
 * together. An episode ends when all its calls have, so the invariants know what each call was exposed to.
 */
export class Episodes {
  readonly played: Episode[] = [];
  private readonly application: Application;
  private readonly world: World;
  private readonly random: Prng;

  constructor(application: Application) {
    this.application = application;
    this.world = application.world;
    this.random = application.world.random.fork('episodes');
  }

  async play(kinds: readonly Episode['kind'][] = [...this.random.shuffle([...EVENTS]), ...DISRUPTIONS]): Promise<void> {
    const { application, world, random } = this;
    for (const kind of kinds) {
      const episode: Episode = { kind, steps: [] };
      this.played.push(episode);
      application.episode = episode;
      await world.run(random.float() * LEAD_MS_MAX);
      await this[kind](episode);
      application.episode = undefined;
      await this.demand('all calls have ended', () => application.isIdle);
    }
  }

  /** One worker drains and starts again, even if it is the last one. */
  private async drain(): Promise<void> {
    await this.restart(pick(this.random, this.workers));
  }

  /** Each worker in turn is restarted, or replaced by one that starts first. */
  private async deploy(): Promise<void> {
    const { world } = this;
    const startsFirst = this.workers.length === 1 || this.random.chance(0.5);
    for (const old of [...this.workers]) {
      if (!startsFirst) {
        await this.restart(old);
        continue;
      }
      const successor = new ProgramWorker(this.application, `${old.id}-new`, old.serviceNames);
      world.workers.push(successor);
      await this.start(successor);
      await this.amidCalls(`${old.id} drains and leaves`, () => old.retire({ isPolite: true }));
      await this.demand(`${old.id} has ended`, () => !old.isUp);
      world.workers.splice(world.workers.indexOf(old), 1);
    }
  }

  private pause(episode: Episode): Promise<void> {
    return this.interrupt(episode, 'paused', (tenant) => tenant.pause());
  }

  private suspend(episode: Episode): Promise<void> {
    return this.interrupt(episode, 'suspended', (tenant) => tenant.suspend());
  }

  /** A worker is killed. Its supervisor starts it again, before or after its lease has expired. */
  private async death(episode: Episode): Promise<void> {
    const { world, random } = this;
    const worker = pick(random, this.workers);
    const outages = this.beginOutages(worker);
    this.note(`${worker.id} is killed`);
    worker.kill();
    episode.eventMs = world.nowMs;
    await world.run(DEATH_NOTICED_MS);
    this.burst();
    await world.run(random.float() * DOWN_MS_MAX);
    await this.start(worker, outages);
  }

  /** A worker's certificate is denied. Callers restart, before or after its lease has expired. */
  private async denial(episode: Episode): Promise<void> {
    const { world, random } = this;
    const denied = pick(random, this.workers);
    const undo = await this.revoke(episode, new Revocation(denied, 'certificate'));
    const tenant = pick(random, this.tenants);
    tenant.deadDirectors = [`${world.newHost()}:${PORT}`];
    for (const caller of random.shuffle([tenant, pick(random, this.workers)])) {
      await this.callFor(random.float() * REVOKED_MS);
      this.crash(caller);
    }
    await this.callFor(AFTERMATH_MS);
    tenant.deadDirectors = [];
    await undo();
  }

  /** A caller loses its certificate or its permissions. A worker restarts meanwhile, or is cut off from the directors. */
  private async revocation(episode: Episode): Promise<void> {
    const { world, random } = this;
    const worker = pick(random, this.workers);
    const isCutOff = random.chance(0.5);
    if (isCutOff) {
      worker.staleRulesMsMax = REVOKED_MS;
      await this.restart(worker);
      this.note(`${worker.id} is cut off from the directors`);
      for (const director of world.directors) world.cut(director, worker);
    }
    const target = pick(random, [...this.tenants, pick(random, this.workers)]);
    const isDenied = target.role === 'client' && random.chance(0.5);
    const undo = await this.revoke(episode, new Revocation(target, isDenied ? 'certificate' : 'permissions'));
    await this.callFor(isCutOff ? REVOKED_MS : random.float() * REVOKED_MS);
    if (!isCutOff) this.crash(worker);
    await this.callFor(AFTERMATH_MS);
    world.heal();
    await undo();
  }

  /** A worker with default options is cut off from the directors, but not from any other workers. Then a client is revoked. */
  private async isolation(episode: Episode): Promise<void> {
    const { world, random } = this;
    const worker = pick(random, this.workers);
    worker.staleRulesMsMax = undefined;
    await this.restart(worker);
    await world.run(AFTERMATH_MS);
    this.note(`${worker.id} is cut off from the directors`);
    for (const director of world.directors) world.cut(director, worker);
    const of = pick(random, ['certificate', 'permissions'] as const);
    const undo = await this.revoke(
      episode,
      new Revocation(pick(random, this.tenants), of, { hasInformedPeers: this.workers.length > 1 }),
    );
    await world.run(PEER_REPORT_MS);
    await this.callFor(AFTERMATH_MS);
    world.heal();
    await undo();
  }

  /** The faults of `../whole`, with a drain and a suspended client among them. */
  private async faults(): Promise<void> {
    const { world, random } = this;
    const faults = new Faults(world);
    const planned = faultsOf(world).map((fault) => ({ ...fault, atMs: world.nowMs + fault.atMs }));
    for (const { kind, atMs, forMs } of planned) this.note(`${kind} for ${forMs} ms`, atMs);
    faults.plan(planned);
    const tenant = pick(random, this.tenants);
    const worker = pick(random, this.workers);
    const steps = random.shuffle([() => tenant.suspend(), () => tenant.resume(), () => worker.restart()]);
    for (const step of steps) {
      await world.run(FAULTY_MS / (steps.length + 1));
      this.burst();
      await world.run(random.float() * 2 * world.options.latencyMsMax);
      step();
    }
    await world.run(FAULTY_MS / (steps.length + 1));
    tenant.resume();
    faults.end();
  }

  private async interrupt(episode: Episode, how: string, stop: (tenant: Tenant) => void): Promise<void> {
    const { application, world, random } = this;
    const tenant = pick(random, this.tenants);
    const isTimedOut = random.chance(0.25);
    const forMs = Math.round(
      isTimedOut ? IDLE_TIMEOUT_MS + random.float() * 5_000 : 1_000 * 30 ** (random.float() ** 2),
    );
    this.note(`${tenant.id} is ${how} for ${forMs} ms`);
    stop(tenant);
    await world.run(1_000);
    // The other tenant's calls would take most of the run's CPU time.
    application.episode = undefined;
    await world.run(forMs - 1_000);
    application.episode = episode;
    episode.eventMs = world.nowMs;
    tenant.burst();
    await world.run(0);
    tenant.resume();
    await world.run(AFTERMATH_MS);
  }

  /** Makes a revocation while calls are running and waiting. Returns a function that undoes it. */
  private async revoke(episode: Episode, revocation: Revocation): Promise<() => Promise<void>> {
    const { application, world, random } = this;
    const { target, of } = revocation;
    const { admin } = world.clients[0]!.client!;
    const identity = testIdentity(target.role, target.id);
    const who = `${target.role}:${target.id}`;
    const rights = (await this.resultOf(admin.accessRules())).ruleFor(identity)?.rights ?? [];
    const kept = rights.filter((right) => !right.startsWith('call:'));
    this.burst();
    await this.callFor(random.float() * 30);
    this.note(`${target.id} loses its ${of}`);
    episode.revoked = target;
    application.revocation = revocation;
    await this.resultOf(
      of === 'certificate' ? admin.denyCertificate(identity.fingerprint) : admin.setAccess(who, kept),
    );
    revocation.confirm();
    return async () => {
      this.note(`${target.id} gets its ${of} back`);
      application.revocation = undefined;
      application.episode = undefined;
      await this.resultOf(
        of === 'certificate' ? admin.readmitCertificate(identity.fingerprint) : admin.setAccess(who, rights),
      );
      const isReady = ({ worker }: ProgramWorker): boolean => worker !== undefined && worker.notReady() === undefined;
      await this.demand('all workers are ready again', () => this.workers.every(isReady));
    };
  }

  private async resultOf<Result>(request: Promise<Result>): Promise<Result> {
    let isAnswered = false;
    request.then(
      () => {
        isAnswered = true;
      },
      (error: unknown) => this.world.checks.fail(`the operator's request has failed: ${String(error)}`),
    );
    await this.demand('the operator has an answer', () => isAnswered);
    return await request;
  }

  /** The new process has the session tickets of the old one. */
  private crash(machine: Machine): void {
    this.note(`${machine.id} crashes and starts again`);
    machine.kill();
    machine.start();
  }

  private async callFor(durationMs: number): Promise<void> {
    this.burst();
    await this.world.run(durationMs);
  }

  private async restart(worker: ProgramWorker): Promise<void> {
    const outages = this.beginOutages(worker);
    const { lives } = worker;
    await this.amidCalls(`${worker.id} drains`, () => worker.restart());
    await this.demand(`${worker.id} has restarted`, () => worker.lives > lives);
    await this.start(worker, outages);
  }

  private async start(worker: ProgramWorker, outages: readonly Outage[] = []): Promise<void> {
    this.note(`${worker.id} starts`);
    worker.start();
    await this.demand(`${worker.id} is registered`, () => worker.isServing);
    await this.world.run(ANNOUNCED_MS);
    for (const outage of outages) outage.untilMs = this.world.nowMs;
  }

  /** Begins a drain while some calls are running, and others are about to reach the worker. */
  private async amidCalls(what: string, drain: () => void): Promise<void> {
    const { world, random } = this;
    this.burst();
    await world.run(random.float() * 100);
    this.note(what);
    drain();
    // The worker notifies its director first, and rejects calls after that write.
    const { latencyMsMax, diskMsMax } = world.options;
    for (let count = 0; count < 2; count += 1) {
      await world.run(random.float() * (2 * latencyMsMax + diskMsMax));
      this.burst();
    }
  }

  /** Records the services that only this worker has, before it stops serving them. */
  private beginOutages(worker: ProgramWorker): Outage[] {
    const elsewhere = this.workers.flatMap((other) => (other === worker ? [] : other.serviceNames));
    const outages = worker.serviceNames
      .filter((service) => !elsewhere.includes(service))
      .map((service) => ({ service, fromMs: this.world.nowMs, untilMs: Number.POSITIVE_INFINITY }));
    this.application.history.outages.push(...outages);
    return outages;
  }

  private burst(): void {
    for (const tenant of this.tenants) tenant.burst();
  }

  private note(step: string, atMs = this.world.nowMs): void {
    this.played.at(-1)?.steps.push(`at ${Math.round(atMs)} ms: ${step}`);
  }

  private demand(what: string, isSo: () => boolean): Promise<void> {
    return demand(this.world, what, isSo);
  }

  private get workers(): readonly ProgramWorker[] {
    return this.world.workers as ProgramWorker[];
  }

  private get tenants(): readonly Tenant[] {
    return this.world.clients.filter((client) => client instanceof Tenant);
  }
}

/** Lets time pass until a condition holds. @throws Violation if it never does */
export async function demand(world: World, what: string, isSo: () => boolean): Promise<void> {
  if (!(await world.run(DEMAND_MS, isSo))) world.checks.fail(`not within ${DEMAND_MS} ms: ${what}`);
  world.checks.assertNone();
}

/** Calls that are made this long after a worker's death must not be lost at that worker. */
export const DEATH_NOTICED_MS = 1_000;
/** The time in which all clients learn of a worker that has registered. */
export const ANNOUNCED_MS = 500;
const LEAD_MS_MAX = 1_500;
const AFTERMATH_MS = 1_500;
const DOWN_MS_MAX = 7_000;
/** One lease, and the lowest limit on stale rules. */
const REVOKED_MS = 3_000;
const IDLE_TIMEOUT_MS = 30_000;
const FAULTY_MS = 12_000;
/** Twice the longest timeout of a call. */
const DEMAND_MS = 60_000;
