import { ClusterService } from '../../admin/index.js';
import {
  type Clock,
  formatAddress,
  type NodeId,
  nodeId,
  parseAddress,
  pause,
  type SocketAddress,
  sameAddress,
} from '../../base/index.js';
import { type ChannelPool, type MethodRef, methodRef } from '../../rpc/index.js';
import type { DirectorAddresses } from './director-addresses.js';

/** A director with its address. */
export interface DirectorLocation {
  readonly id: NodeId;
  readonly address: SocketAddress;
}

/** An address at which a director may answer. Without an id, it may be any director. */
export interface DirectorTarget {
  readonly id: NodeId | undefined;
  readonly address: SocketAddress;
}

export interface DirectorSearchDependencies {
  /** This director. */
  readonly node: NodeId;
  readonly addresses: DirectorAddresses;
  /** Further addresses at which any of the directors may answer. */
  readonly seeds: readonly SocketAddress[];
  /** Asks a director for the addresses of all directors. Rejects if the expected director does not respond there. */
  readonly ask: (director: DirectorTarget) => Promise<readonly DirectorLocation[]>;
  readonly clock: Clock;
  /** Called when a director was found at an address that was not known. */
  readonly onFound: (node: NodeId) => void;
}

/**
 * Finds directors that moved while this one was down or unreachable, by asking those that it can still reach. If two
 * directors have both moved, neither knows the other's address, and only a third one can provide it.
 */
export class DirectorSearch {
  private readonly deps: DirectorSearchDependencies;
  private running: Promise<void> | undefined;
  /** The directors that the current search has asked, with their addresses, and whether they have answered there. */
  private readonly asked = new Map<string, Promise<boolean>>();
  /** The tasks of the current search. The list grows as directors suggest further addresses. */
  private readonly tasks: Promise<void>[] = [];

  constructor(deps: DirectorSearchDependencies) {
    this.deps = deps;
  }

  /**
   * Asks all other directors at all their possible addresses, including those suggested meanwhile. If a search is
   * already running, this waits for it. Never rejects.
   */
  run(): Promise<void> {
    this.running ??= this.askAll().finally(() => {
      this.running = undefined;
    });
    return this.running;
  }

  private async askAll(): Promise<void> {
    this.asked.clear();
    this.tasks.length = 0;
    for (const address of this.deps.seeds) this.tasks.push(this.ask({ id: undefined, address }).then(() => undefined));
    this.askEverywhere();
    for (const task of this.tasks) await task;
  }

  /** Asks the other directors at the addresses where this search has not asked yet. */
  private askEverywhere(): void {
    const { node, addresses } = this.deps;
    for (const id of addresses.nodes()) {
      if (id === node) continue;
      for (const address of addresses.candidates(id)) {
        const target = `${id} ${formatAddress(address)}`;
        if (this.asked.has(target)) continue;
        const answer = this.ask({ id, address });
        this.asked.set(target, answer);
        this.tasks.push(this.learn(id, address, answer));
      }
    }
  }

  /** Learns another address only when the known one does not answer: a director may be reached at both. */
  private async learn(id: NodeId, address: SocketAddress, answer: Promise<boolean>): Promise<void> {
    const { addresses, clock, onFound } = this.deps;
    const known = addresses.get(id);
    if (known === undefined || sameAddress(known, address) || !(await answer)) return;
    const tooLate = pause(clock, GRACE_MS).then(() => false);
    const isAtKnownAddress = await Promise.race([this.asked.get(`${id} ${formatAddress(known)}`), tooLate]);
    if (isAtKnownAddress || addresses.get(id) !== known) return;
    addresses.learn(id, address);
    onFound(id);
  }

  /** Returns whether the director responds there. The addresses that it reports for others are only suggestions. */
  private async ask(target: DirectorTarget): Promise<boolean> {
    const { node, addresses, ask } = this.deps;
    try {
      for (const { id, address } of await ask(target)) {
        if (id !== node && id !== target.id) addresses.suggest(id, address);
      }
      this.askEverywhere();
      return true;
    } catch {
      return false;
    }
  }
}

/** Makes one call to a director, which may not be running yet. @throws RpcError the call's error */
export async function askDirector(
  channels: Pick<ChannelPool, 'ask'>,
  { id, address }: DirectorTarget,
  method: MethodRef,
  request: unknown,
): Promise<unknown> {
  const options = { priority: 'control', timeoutMs: ASK_TIMEOUT_MS } as const;
  return await channels.ask({ address, role: 'director', id }, method, request, options);
}

/** Asks a director for the addresses of all directors. @throws RpcError the call's error */
export async function askForDirectors(channels: ChannelPool, target: DirectorTarget): Promise<DirectorLocation[]> {
  const reply = (await askDirector(channels, target, MEMBERS, {})) as { readonly members?: unknown };
  return Array.isArray(reply.members) ? reply.members.flatMap(locationIn) : [];
}

/** Returns nothing for workers and for entries that cannot be read. */
function locationIn(member: {
  readonly id: string;
  readonly role: string;
  readonly address: string;
}): DirectorLocation[] {
  if (member?.role !== 'director') return [];
  try {
    return [{ id: nodeId(member.id), address: parseAddress(member.address) }];
  } catch {
    return [];
  }
}

/** How much longer a director may take to answer at its known address than at another one. */
const GRACE_MS = 250;
const MEMBERS = methodRef(ClusterService, 'members');
const ASK_TIMEOUT_MS = 2_000;
