/** What a node can know about a revocation, and the invariants that follow from it. */
import type { AccessControl } from '../../../src/access/index.js';
import { testIdentity } from '../../../src/testing/index.js';
import type { Machine } from '../whole/machine.js';
import { WorkerMachine } from '../whole/worker-machine.js';
import type { Breach, Call } from './history.js';

/** A machine's certificate is on the deny list, or it has lost the permission to call. */
export class Revocation {
  readonly target: Machine;
  readonly of: 'certificate' | 'permissions';
  /** When a director acknowledged it. */
  private confirmedMs = Number.POSITIVE_INFINITY;
  /** The processes that were running then. */
  private lives = new Map<Machine, number>();

  /** Whether every worker reaches another one that has received it. */
  private readonly hasInformedPeers: boolean;

  constructor(target: Machine, of: Revocation['of'], { hasInformedPeers = false } = {}) {
    this.hasInformedPeers = hasInformedPeers;
    this.target = target;
    this.of = of;
  }

  confirm(): void {
    const { world } = this.target;
    this.confirmedMs = world.nowMs;
    this.lives = new Map(world.machines.map((machine) => [machine, machine.lives]));
  }

  /** Why a node must enforce the revocation now; `undefined` if it need not. */
  dutyOf(node: Machine): string | undefined {
    const { nowMs, directors } = node.world;
    // The directors close the connections of a denied node instead of notifying it.
    if (node === this.target && this.of === 'certificate') return undefined;
    if (node.lives > (this.lives.get(node) ?? node.lives)) return 'has started after the revocation';
    if (this.isReceivedBy(node)) return 'has received the revocation';
    const isConnected = directors.every((each) => node.world.connectedSinceMs(node, each) < this.confirmedMs);
    if (isConnected && nowMs > this.confirmedMs + PROPAGATION_MS) return 'is connected to the directors';
    const isOutdated = this.hasInformedPeers && nowMs > this.confirmedMs + PEER_REPORT_MS;
    if (isOutdated && node instanceof WorkerMachine) return 'has peers with newer rules';
    const limitMs = node instanceof WorkerMachine ? node.staleRulesMsMax : undefined;
    return limitMs !== undefined && nowMs > this.confirmedMs + limitMs ? EXPIRED : undefined;
  }

  /** The worker to which a caller must not send a call that begins now, and why. */
  barredFor(caller: Machine): Call['barred'] {
    const duty = this.of === 'certificate' && this.target.role === 'worker' ? this.dutyOf(caller) : undefined;
    // A handler that outlasts the rules of its worker may finish, with its nested calls.
    return duty === undefined || duty === EXPIRED ? undefined : { worker: this.target, duty };
  }

  /** How a handler that starts now violates the revocation, if it does. */
  breachBy({ caller, barred }: Call, worker: Machine): Breach | undefined {
    if (barred?.worker === worker) return { by: 'caller', duty: `${caller.id} ${barred.duty}` };
    const duty = caller === this.target ? this.dutyOf(worker) : undefined;
    return duty === undefined ? undefined : { by: 'worker', duty: `${worker.id} ${duty}` };
  }

  private isReceivedBy(node: Machine): boolean {
    const worker = node instanceof WorkerMachine ? node.worker : undefined;
    if (worker === undefined) return false;
    const identity = testIdentity(this.target.role, this.target.id);
    if (this.of === 'certificate') return worker.isDenied(identity.fingerprint);
    return (worker as unknown as { readonly access: AccessControl }).access.may(identity, 'call') === false;
  }
}

export const NO_HANDLER_FOR_REVOKED = {
  name: 'no handler starts for a revoked caller',
  covers: ({ caller, episode }: Call): boolean => episode.revoked === caller,
  check: (call: Call): string | undefined => describeBreach(call, 'worker', 'its handler started'),
};

export const NO_INPUT_FOR_DENIED = {
  name: 'no input reaches a denied worker',
  covers: ({ barred }: Call): boolean => barred !== undefined,
  check: (call: Call): string | undefined => describeBreach(call, 'caller', 'it reached the denied worker'),
};

function describeBreach({ runs }: Call, by: Breach['by'], what: string): string | undefined {
  const breach = runs.find((run) => run.breach?.by === by)?.breach;
  return breach && `${what}, although ${breach.duty}`;
}

/** What the guide to access control promises. */
const PROPAGATION_MS = 1_000;
export const PEER_REPORT_MS = 12_000;
const EXPIRED = 'has reached its limit on stale rules';
