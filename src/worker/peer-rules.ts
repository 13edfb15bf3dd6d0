import * as v from 'valibot';
import type { AccessControl, AccessFollower } from '../access/index.js';
import { type NodeId, pause, processHealth, RpcError, type SocketAddress, sample } from '../base/index.js';
import type { NodeRuntime } from '../node/index.js';
import { type ChannelPool, defineService, type Implementation, implement, methodRef, unary } from '../rpc/index.js';

export interface PeerRulesDependencies {
  readonly runtime: Pick<NodeRuntime, 'clock' | 'random'>;
  readonly control: Pick<AccessControl, 'state' | 'setExpired'>;
  readonly follower: () => Pick<AccessFollower, 'isFollowing' | 'stateAgeMs' | 'skipBackoff'>;
  readonly channels: Pick<ChannelPool, 'ask'>;
  /** The other workers that gossip reports as alive. */
  readonly peers: () => readonly Peer[];
}

interface Peer {
  readonly id: NodeId;
  readonly address: SocketAddress;
}

/**
 * Stops a worker that is cut off from the directors once another worker has newer access rules.
 *
 * Rules are newer if they differ and a director has confirmed them more recently. Version numbers would go back after a restore.
 * A peer cannot prove its report, so the report counts only while this worker reaches no director, and only while it is repeated.
 */
export class PeerRules {
  private readonly deps: PeerRulesDependencies;
  private readonly ended = new AbortController();
  private running: Promise<void> | undefined;
  /** Since when a peer has reported newer rules, who did so last, and when. */
  private evidence: { readonly sinceMs: number; readonly witness: NodeId; readonly lastMs: number } | undefined;
  /** The peer whose answer to the last question has reported newer rules. */
  private askAgain: NodeId | undefined;
  /** The peers of the current round of questions, and how many of them have been asked. */
  private round: readonly Peer[] = [];
  private asked = 0;

  constructor(deps: PeerRulesDependencies) {
    this.deps = deps;
  }

  /** Answers a peer's question. */
  get report(): RulesReport {
    const { control, follower } = this.deps;
    const { stateAgeMs, isFollowing } = follower();
    return { digest: control.state?.digest, ageMs: isFollowing ? Math.min(stateAgeMs, WATCH_LAG_MS) : stateAgeMs };
  }

  /** The follower has lost its director. */
  onLost(): void {
    this.running ??= this.run().finally(() => {
      this.running = undefined;
    });
  }

  /** A director has sent the current rules. */
  confirm(): void {
    this.evidence = undefined;
    this.deps.control.setExpired(this, undefined);
  }

  close(): void {
    this.ended.abort();
  }

  private async run(): Promise<void> {
    const { runtime, follower, control } = this.deps;
    const { clock } = runtime;
    for (;;) {
      await pause(clock, processHealth(clock).scale(ASK_INTERVAL_MS), this.ended.signal);
      if (this.ended.signal.aborted || follower().isFollowing) return;
      await this.askPeer();
      const nowMs = clock.nowMs();
      if (this.evidence !== undefined && nowMs - this.evidence.lastMs > EVIDENCE_MS) this.evidence = undefined;
      if (this.evidence === undefined) control.setExpired(this, undefined);
      else if (nowMs - this.evidence.sinceMs >= processHealth(clock).scale(GRACE_MS)) {
        control.setExpired(
          this,
          `worker ${this.evidence.witness} has newer access rules, and no director is reachable`,
        );
      }
    }
  }

  private async askPeer(): Promise<void> {
    const { runtime, channels, control, follower } = this.deps;
    const { state } = control;
    const peer = state?.digest === undefined ? undefined : this.choosePeer();
    if (peer === undefined) return;
    this.askAgain = undefined;
    const ownAgeMs = follower().stateAgeMs;
    const askedMs = runtime.clock.nowMs();
    const target = { address: peer.address, role: 'worker', id: peer.id } as const;
    const options = { priority: 'control', timeoutMs: ASK_TIMEOUT_MS } as const;
    const report = v.safeParse(reportSchema, await channels.ask(target, REPORT, {}, options).catch(() => undefined));
    if (!report.success || control.state !== state) return;
    const { digest, ageMs } = report.output;
    if (digest !== state?.digest && ageMs < ownAgeMs) {
      this.askAgain = peer.id;
      if (this.evidence === undefined) follower().skipBackoff();
      this.evidence = { sinceMs: this.evidence?.sinceMs ?? askedMs, witness: peer.id, lastMs: askedMs };
    } else if (peer.id === this.evidence?.witness) {
      this.evidence = undefined;
    }
  }

  /**
   * The witness while it answers, and otherwise a few random peers round-robin. Each round replaces only one of them, because a new
   * peer costs a handshake, and all workers ask for as long as the directors are down.
   */
  private choosePeer(): Peer | undefined {
    const peers = this.deps.peers();
    const witness = peers.find(({ id }) => id === this.askAgain);
    if (witness !== undefined) return witness;
    if (this.asked >= this.round.length) {
      const kept = this.round.slice(1).flatMap(({ id }) => peers.find((peer) => peer.id === id) ?? []);
      const others = peers.filter((peer) => !kept.includes(peer));
      this.round = [...kept, ...sample(others, ROUND_PEERS - kept.length, this.deps.runtime.random)];
      this.asked = 0;
    }
    this.asked += 1;
    return this.round[this.asked - 1];
  }
}

/** Serves `flotilla.rules`, also while the worker is not ready. */
export function implementPeerRules(report: () => RulesReport): Implementation {
  return implement(RulesService, {
    report: (_input, { peer }) => {
      if (peer.role === 'client') throw RpcError.of('FORBIDDEN', `${peer.id} is a client; only members compare rules`);
      return report();
    },
  });
}

interface RulesReport {
  /** The digest that a director has sent with the worker's rules. */
  readonly digest: string | undefined;
  /** The rules were current at most this long ago. */
  readonly ageMs: number;
}

const RulesService = defineService('flotilla.rules', { report: unary<Record<string, never>, RulesReport>() });
const REPORT = methodRef(RulesService, 'report');
const reportSchema = v.object({ digest: v.string(), ageMs: v.pipe(v.number(), v.minValue(0)) });

const ASK_INTERVAL_MS = 1_000;
const ASK_TIMEOUT_MS = 3_000;
/** A round ends before the pool closes an idle channel. */
const ROUND_PEERS = 8;
/** Time to get the newer rules, for a worker that is only changing its director. */
const GRACE_MS = 3_000;
/** How long a report counts if no peer repeats it. */
const EVIDENCE_MS = 10 * 60_000;
/** A watch that still seems to work may have missed the changes of this period, and of the director's silence before it ends. */
const WATCH_LAG_MS = 10_000;
