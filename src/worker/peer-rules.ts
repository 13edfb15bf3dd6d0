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
  /** The other workers that gossip reports in this state. */
  readonly peers: (state: 'alive' | 'dead') => readonly Peer[];
  readonly clusterId: () => string | undefined;
}

interface Peer {
  readonly id: NodeId;
  readonly address: SocketAddress;
}

/**
 * Stops a worker that is cut off from the directors once another worker has newer access rules.
 *
 * Rules are newer if they differ and a director has confirmed them more recently. Version numbers of different histories cannot be compared.
 * A peer cannot prove its report, so the report counts only while this worker reaches no director, and only while it is repeated.
 */
export class PeerRules {
  private readonly deps: PeerRulesDependencies;
  private readonly ended = new AbortController();
  /** The clusters whose rules this worker has had. `undefined` stands for one whose directors do not name it. */
  private readonly clusters = new Set<string | undefined>();
  private running: Promise<void> | undefined;
  /** Since when a peer has reported newer rules, who did so last, and when. */
  private evidence: { readonly sinceMs: number; readonly witness: NodeId; readonly lastMs: number } | undefined;
  /** The peer whose answer to the last question has reported newer rules. */
  private askAgain: Peer | undefined;
  /** The peers of the current round of questions, and how many of them have been asked. */
  private round: readonly Peer[] = [];
  private asked = 0;

  constructor(deps: PeerRulesDependencies) {
    this.deps = deps;
  }

  /** Answers a peer's question, unless this worker is a stranger at the address of one in that peer's cluster. */
  reportFor(cluster: string | undefined): RulesReport {
    const { control, follower } = this.deps;
    if (cluster !== undefined && !this.clusters.has(cluster) && !this.clusters.has(undefined)) {
      throw RpcError.of('CLUSTER_MISMATCH', 'the worker belongs to another cluster');
    }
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
    this.clusters.add(this.deps.clusterId());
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
    const { runtime, channels, control, follower, clusterId } = this.deps;
    const { state } = control;
    const peer = state?.digest === undefined ? undefined : (this.askAgain ?? this.choosePeer());
    if (peer === undefined) return;
    this.askAgain = undefined;
    const ownAgeMs = follower().stateAgeMs;
    const askedMs = runtime.clock.nowMs();
    const target = { address: peer.address, role: 'worker', id: peer.id } as const;
    const options = { priority: 'control', timeoutMs: ASK_TIMEOUT_MS } as const;
    const answer = await channels.ask(target, REPORT, { cluster: clusterId() }, options).catch(() => undefined);
    const report = v.safeParse(reportSchema, answer);
    if (!report.success || control.state !== state) return;
    const { digest, ageMs } = report.output;
    if (digest !== state?.digest && ageMs < ownAgeMs) {
      this.askAgain = peer;
      if (this.evidence === undefined) follower().skipBackoff();
      this.evidence = { sinceMs: this.evidence?.sinceMs ?? askedMs, witness: peer.id, lastMs: askedMs };
    } else if (peer.id === this.evidence?.witness) {
      this.evidence = undefined;
    }
  }

  /**
   * Returns a few random peers round-robin. Each round replaces only one of them, because a new peer costs a handshake, and all
   * workers ask for as long as the directors are down. It ends with a failed peer, which may only have moved to a new history.
   */
  private choosePeer(): Peer | undefined {
    if (this.asked >= this.round.length) {
      const { random } = this.deps.runtime;
      const [peers, failed] = [this.deps.peers('alive'), this.deps.peers('dead')];
      const kept = this.round.slice(1).flatMap(({ id }) => peers.find((peer) => peer.id === id) ?? []);
      const others = peers.filter((peer) => !kept.includes(peer));
      this.round = [...kept, ...sample(others, ROUND_PEERS - kept.length, random), ...sample(failed, 1, random)];
      this.asked = 0;
    }
    this.asked += 1;
    return this.round[this.asked - 1];
  }
}

/** Serves `flotilla.rules`, also while the worker is not ready. */
export function implementPeerRules(report: PeerRules['reportFor']): Implementation {
  return implement(RulesService, {
    report: (input, { peer }) => {
      if (peer.role === 'client') throw RpcError.of('FORBIDDEN', `${peer.id} is a client; only members compare rules`);
      return report(input?.cluster);
    },
  });
}

interface RulesReport {
  /** The digest that a director has sent with the worker's rules. */
  readonly digest: string | undefined;
  /** The rules were current at most this long ago. */
  readonly ageMs: number;
}

const RulesService = defineService('flotilla.rules', { report: unary<{ readonly cluster?: string }, RulesReport>() });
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
