import type { RpcError } from '../../../src/base/index.js';
import type { ClientMachine } from './client-machine.js';
import type { DirectorMachine } from './director-machine.js';
import { reachableWorker, workerFor } from './failed-calls.js';
import { Followers } from './followers.js';
import { WRITE_GAP_MS } from './limits.js';
import { bestMajority, type Majority, settledSinceMs, togetherSinceMs } from './majority.js';
import { Registrations } from './registrations.js';
import { type CallRecord, isIdempotent } from './use/calls.js';
import type { World } from './world.js';

/** A guarantee that was violated in a run. */
export class Violation extends Error {
  override readonly name = 'Violation';
}

/** The invariants that hold at all times, under any faults. */
export class Checks {
  violation: Violation | undefined;
  private readonly world: World;
  private registrations: Registrations;
  private followers: Followers;
  private leadership: { readonly leader: DirectorMachine | undefined; readonly sinceMs: number };

  constructor(world: World) {
    this.world = world;
    this.registrations = new Registrations(world);
    this.followers = new Followers(world);
    this.leadership = { leader: undefined, sinceMs: 0 };
  }

  /** Another cluster has taken over, whose terms, log indexes and registrations are unrelated to the earlier ones. */
  beginHistory(): void {
    this.registrations = new Registrations(this.world);
    this.followers = new Followers(this.world);
  }

  fail(message: string): void {
    this.violation ??= new Violation(`at ${Math.round(this.world.nowMs)} ms: ${message}`);
  }

  assertNone(): void {
    if (this.violation !== undefined) throw this.violation;
  }

  /** Periodically checks that a healthy majority makes progress, regardless of the other directors. */
  watch(): void {
    this.world.after(LOOK_MS, () => {
      const majority = bestMajority(this.world);
      const { leader } = this.world;
      if (leader !== this.leadership.leader) this.leadership = { leader, sinceMs: this.world.nowMs };
      const wrong = this.registrations.check(majority) ?? this.followers.check(majority) ?? this.lookAtLists(majority);
      if (wrong !== undefined) this.fail(wrong);
      for (const director of this.world.directors) director.checkSafety();
      this.lookForNewCommands();
      this.lookForLostWrites(majority);
      this.lookForSlowWrites(majority);
      this.watch();
    });
  }

  callFailed(call: CallRecord): void {
    const { id, method, client, error } = call;
    if (error === undefined) return;
    const why = `${error.reason}: ${error.message}`;
    const reachable = error.reason === 'NO_WORKER' ? reachableWorker(this.world, call) : undefined;
    if (reachable !== undefined) {
      this.fail(`the call ${id} (${method}) of ${client} failed although it could reach ${reachable.id}: ${why}`);
    }
    const worker = workerFor(this.world, call);
    if (worker === undefined) return;
    this.fail(`the idempotent call ${id} (${method}) of ${client} failed although ${worker.id} is well: ${why}`);
  }

  /** A leader whose disk is full hands over to one with free space, so writes do not fail for long. */
  writeFailed(client: ClientMachine, { reason, message }: RpcError): void {
    if (reason !== 'DISK_FULL') return;
    const { world } = this;
    const latestMs = world.nowMs - HANDOVER_MS;
    const { directors, sinceMs } = bestMajority(world);
    if (Math.max(sinceMs, togetherSinceMs(world, [client, ...directors])) > latestMs) return;
    const isNew = world.directors.some(({ illSinceMs }) => illSinceMs > latestMs && illSinceMs <= world.nowMs);
    if (!isNew) this.fail(`a write of ${client.id} failed although a majority has room: ${message}`);
  }

  /** A lease is lost only if a fault has separated its holder from the leader, or the leader from its majority. */
  leaseLost(holder: ClientMachine, ttlMs: number): void {
    const { world } = this;
    const { leader, sinceMs: leadingSinceMs } = this.leadership;
    const { directors, sinceMs } = bestMajority(world);
    const settledMs = (some: readonly DirectorMachine[]) => Math.max(sinceMs, settledSinceMs(world, [holder, ...some]));
    const latestMs = world.nowMs - ttlMs - WRITE_WAIT_MS;
    const hasLeader = leader !== undefined && Math.max(leadingSinceMs, settledMs([leader, ...directors])) <= latestMs;
    // Without a fault, a change of the leader is no excuse either. After one, its first entry may wait for large ones.
    if (hasLeader || settledMs(world.directors) <= world.links.agoMs(ttlMs + WRITE_WAIT_MS + WRITE_GAP_MS)) {
      this.fail(`${holder.id} has lost its lease although no fault has separated it from the leader`);
    }
  }

  /** Checks that calls reported as not executed never ran, and that non-idempotent calls ran at most once. */
  checkExecutions(): void {
    const { records, executed } = this.world.calls;
    for (const { id, method, client, endedMs, error } of records) {
      const times = executed.get(id) ?? 0;
      if (times > 0 && error !== undefined && !error.maybeExecuted) {
        this.fail(
          `the call ${id} (${method}) of ${client} was executed, but its error says that it was not: ${error.reason}: ${error.message}`,
        );
      }
      if (!isIdempotent({ method }) && times > 1) this.fail(`the call ${id} of ${client} was executed ${times} times`);
      if (!isIdempotent({ method }) && times === 0 && endedMs !== undefined && error === undefined)
        this.fail(`the call ${id} was never executed`);
    }
  }

  private lookAtLists(majority: Majority): string | undefined {
    const { options, lists } = this.world;
    return options.hasList ? lists.check(majority) : undefined;
  }

  /** No director receives commands that its version does not support. */
  private lookForNewCommands(): void {
    for (const { id, metadata, knownLevel } of this.world.directors) {
      const level = metadata?.machine.level ?? 0;
      if (level > knownLevel)
        this.fail(`the cluster has feature level ${level}, although ${id} knows only ${knownLevel}`);
    }
  }

  /** A majority accepts writes. */
  private lookForLostWrites({ directors, sinceMs }: Majority): void {
    const { world } = this;
    if (world.isQuiet || sinceMs > world.nowMs - WRITE_GAP_MS) return;
    for (const client of world.clients) {
      const togetherMs = togetherSinceMs(world, [client, ...directors]);
      const sinceWriteMs = Math.max(togetherMs, client.joinedMs, world.progress.tryingSinceMs(client.id));
      if (sinceWriteMs > world.links.agoMs(WRITE_GAP_MS)) continue;
      this.fail(`${client.id} and a majority are well and connected, but nothing was written for ${WRITE_GAP_MS} ms`);
    }
  }

  /**
   * A write that began under an earlier leader continues as soon as there is a new one. With a single director, the
   * client may first need to reconnect, which it attempts at intervals of up to `reconnect.maxMs`.
   */
  private lookForSlowWrites({ directors, sinceMs }: Majority): void {
    const { world, leadership } = this;
    const { leader } = leadership;
    const latestMs = world.links.agoMs(WRITE_WAIT_MS);
    if (directors.length === 1) return;
    if (leader === undefined || !directors.includes(leader) || Math.max(sinceMs, leadership.sinceMs) > latestMs) return;
    for (const { client: name, key, input, invokedAt } of world.history.waiting) {
      const client = world.clients.find(({ id }) => id === name) as ClientMachine;
      if (invokedAt > latestMs || settledSinceMs(world, [client, ...directors]) > latestMs) continue;
      const waitedMs = Math.round(world.nowMs - invokedAt);
      this.fail(
        `${input.type} ${key} of ${name} has waited for ${waitedMs} ms although ${leader.id} leads and is well`,
      );
    }
  }
}

const LOOK_MS = 250;
/** The time for a leader to detect that its disk is full and for another to take over. */
const HANDOVER_MS = 3_000;
/** How long a write may wait once a reachable leader exists. The client may encounter two silent connections. */
const WRITE_WAIT_MS = 4_000;
