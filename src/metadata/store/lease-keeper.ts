import { type Clock, type Logger, RpcError } from '../../base/index.js';
import type { ProposeOptions, ReplicatedGroup } from '../../raft/index.js';
import { ClusterTime } from '../machine/cluster-time.js';
import type { KvMachine } from '../machine/kv-machine.js';
import type { KvCommand, KvRequest } from '../protocol/command.js';
import { encodeRequest } from '../protocol/command-codec.js';
import { decodeRequest } from '../protocol/command-decoder.js';
import { decodeReply } from '../protocol/reply-codec.js';
import { encodeReply } from '../protocol/reply-encoder.js';
import { hasTime, withTime } from '../protocol/request-bytes.js';
import { AHEAD_MS_MAX, LeaseDeadlines, type Renewals } from './lease-deadlines.js';
import { LeaseExpirer } from './lease-expirer.js';

export interface LeaseKeeperDependencies {
  readonly group: ReplicatedGroup;
  readonly machine: KvMachine;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Whether every director that can be elected follows {@link LeaseDeadlines}. */
  readonly allInheritLeases: () => boolean;
}

/** Proposes a request, and resolves with its encoded reply. */
export type ToLog = (request: Uint8Array) => Promise<Uint8Array>;

/** The state of one leadership. */
interface Term {
  readonly time: ClusterTime;
  readonly deadlines: LeaseDeadlines;
  readonly expirer: LeaseExpirer;
}

/**
 * Renews and expires leases while this director is the leader. It confirms a renewal from memory and logs it
 * afterwards, because large values can delay a commit for longer than a lease lasts.
 */
export class LeaseKeeper {
  private readonly deps: LeaseKeeperDependencies;
  private term: Term | undefined;
  private isDraining = false;

  constructor(deps: LeaseKeeperDependencies) {
    this.deps = deps;
  }

  /** The current cluster time, by which leases expire; `undefined` unless this director is the leader. */
  get nowMs(): number | undefined {
    return this.term?.time.at(this.deps.clock.nowMs());
  }

  /** Cluster time at which a lease expires; `undefined` when it has ended. Only the leader knows of all renewals. */
  expiryMs(id: number): number | undefined {
    const { leaseTable } = this.deps.machine;
    if (!leaseTable.has(id, false)) return undefined;
    const lease = leaseTable.find(id, false);
    return this.term?.deadlines.deadlineOf(lease) ?? lease.expiresAtMs;
  }

  /** Call at the start of each leadership, after all entries from earlier terms have been applied. */
  start(): void {
    const { machine, clock, logger } = this.deps;
    this.stop();
    const time = new ClusterTime(machine.clockMs, clock.nowMs());
    if (this.isDraining) time.stopAt(machine.clockMs);
    const deadlines = new LeaseDeadlines(machine);
    const revoke = (lease: number) => this.submit({ type: 'revokeLease', lease });
    // No lease has the id 0.
    const logTime = (nowMs: number) => this.submit({ type: 'keepAlive', lease: 0, nowMs });
    const expirer = new LeaseExpirer({ machine, clock, logger, time, deadlines, revoke, logTime });
    this.term = { time, deadlines, expirer };
  }

  /** A draining director rejects renewals, so leases do not age while it leads. It may have nobody to hand over to. */
  startDraining(): void {
    this.isDraining = true;
    this.term?.time.stopAt(this.stamp());
  }

  stop(): void {
    this.term?.expirer.stop();
    this.term = undefined;
  }

  /** Answers a renewal, or passes a request on to the log, with the leader's time if it is a lease command. */
  propose(request: Uint8Array, options: ProposeOptions | undefined, toLog: ToLog): Promise<Uint8Array> {
    const decoded = leaseRequestOf(request);
    if (decoded === undefined) return toLog(request);
    const { command } = decoded;
    const stampAndLog = () => toLog(withTime(request, this.stamp()));
    if (command.type === 'keepAlive') return this.renew(command.lease, decoded, options, stampAndLog);
    if (command.type !== 'expireLeases') return this.grant(command, stampAndLog);
    // That command goes by the log alone, so it would end leases whose renewal has been confirmed.
    return Promise.reject(RpcError.of('KV_INVALID', 'only the leader expires leases'));
  }

  /** A lease counts from the answer, because its holder cannot renew it earlier. */
  private async grant(command: KvCommand, toLog: () => Promise<Uint8Array>): Promise<Uint8Array> {
    const { term } = this;
    const reply = await toLog();
    const { answer } = decodeReply(reply);
    if (answer.type === 'lease' && this.term) this.term.deadlines.renewalsOf(answer.lease).lastMs = this.stamp();
    // A chosen id may be reused, and the revocation of its former lease would then end the new one.
    return command.type === 'createLease' ? this.unlessEnded(command.lease, term, reply) : reply;
  }

  private async renew(
    id: number,
    { origin, session }: KvRequest,
    options: ProposeOptions | undefined,
    toLog: () => Promise<Uint8Array>,
  ): Promise<Uint8Array> {
    const { term } = this;
    if (term === undefined || !this.deps.machine.leaseTable.has(id, origin === 'user')) {
      return this.unlessEnded(id, term, await toLog());
    }
    const renewals = term.deadlines.renewalsOf(id);
    let confirmed: Uint8Array | undefined;
    renewals.waiting += 1;
    try {
      if (session === undefined) confirmed = await this.confirm(id, term, options);
      return confirmed ?? this.unlessEnded(id, term, await toLog());
    } finally {
      renewals.waiting -= 1;
      renewals.lastMs = this.stamp();
      if (confirmed !== undefined) void this.log(id, term, renewals);
    }
  }

  /** Returns the reply to a renewal, or `undefined` if it has to wait for the log. */
  private async confirm(id: number, term: Term, options: ProposeOptions | undefined): Promise<Uint8Array | undefined> {
    const { group, machine, allInheritLeases } = this.deps;
    // Afterwards, any later leader has begun after the holder sent the renewal, and counts a full TTL from there.
    await group.readBarrier('lease', { timeoutMs: options?.timeoutMs });
    if (this.term !== term || !allInheritLeases() || term.deadlines.hasEnded(id)) return undefined;
    const lease = machine.leaseTable.find(id, false);
    if (!term.deadlines.survivesElection(lease, this.stamp())) return undefined;
    const answer = { type: 'lease', lease: id, ttlMs: lease.ttlMs, remainingMs: lease.ttlMs, keys: [] } as const;
    return encodeReply({ revision: machine.revision, answer });
  }

  /** A grant or renewal that has overtaken the revocation of its lease must not count. The retry learns the outcome. */
  private unlessEnded(id: number, term: Term | undefined, reply: Uint8Array): Uint8Array {
    const hasEnded = [term, this.term].some((each) => each?.deadlines.hasEnded(id));
    if (!hasEnded || decodeReply(reply).answer.type === 'error') return reply;
    throw RpcError.of('PROPOSAL_LOST', `lease ${id} was about to end`);
  }

  /** Logs confirmed renewals, one at a time for each lease. A failure does no harm, because the leader remembers them. */
  private async log(id: number, term: Term, renewals: Renewals): Promise<void> {
    if (renewals.isLogging) return;
    renewals.isLogging = true;
    for (let nowMs = -1; nowMs < renewals.lastMs && this.term === term;) {
      nowMs = renewals.lastMs;
      await this.submit({ type: 'keepAlive', lease: id, nowMs }).catch(() => undefined);
    }
    renewals.isLogging = false;
  }

  /** The time for a lease command; 0 unless this director is the leader. */
  private stamp(): number {
    this.term?.expirer.expectLease();
    return this.nowMs ?? 0;
  }

  /** Never forwards the command, because the next leader decides for itself. */
  private submit(command: KvCommand): Promise<unknown> {
    const request = encodeRequest({ command, origin: 'cluster', session: undefined });
    const options = { priority: 'urgent', timeoutMs: AHEAD_MS_MAX } as const;
    return new Promise((resolve, reject) => this.deps.group.submit(request, options, { resolve, reject }));
  }
}

/** Decodes a request if its command has a time. Returns `undefined` for a malformed one, which the state machine rejects. */
export function leaseRequestOf(request: Uint8Array): KvRequest | undefined {
  try {
    return hasTime(request) ? decodeRequest(request) : undefined;
  } catch {
    return undefined;
  }
}
