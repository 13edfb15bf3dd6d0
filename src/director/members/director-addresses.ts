import { formatAddress, type NodeId, nodeId, parseAddress, type SocketAddress, sameAddress } from '../../base/index.js';

/**
 * The addresses of the cluster's directors. An address that a director reports for itself is used immediately. One that
 * others report may be stale, so it is only a suggestion, which `DirectorSearch` tries.
 */
export class DirectorAddresses {
  private readonly known = new Map<NodeId, SocketAddress>();
  /** The suggested addresses, with the newest first. */
  private readonly suggested = new Map<NodeId, readonly SocketAddress[]>();
  /** The addresses that this process was started with, by director. They may be newer than the stored ones. */
  private readonly given: ReadonlyMap<NodeId, SocketAddress>;
  private readonly onChange: (addresses: Readonly<Record<string, string>>) => void;

  /**
   * @param onChange is called with all known addresses after each change, to store them
   * @param given the addresses that the user has given for this start
   */
  constructor(
    known: Readonly<Record<string, string>>,
    onChange: (addresses: Record<string, string>) => void,
    given: ReadonlyMap<NodeId, SocketAddress> = new Map(),
  ) {
    this.given = given;
    for (const [node, address] of Object.entries(known)) this.known.set(nodeId(node), parseAddress(address));
    this.onChange = onChange;
  }

  get(node: NodeId): SocketAddress | undefined {
    return this.known.get(node);
  }

  nodes(): NodeId[] {
    return [...this.known.keys()];
  }

  /** Called when the director itself has reported its address, or has answered there. */
  learn(node: NodeId, address: SocketAddress): void {
    const known = this.known.get(node);
    if (known !== undefined && sameAddress(known, address)) return;
    this.known.set(node, address);
    if (known !== undefined) this.suggest(node, known);
    this.onChange(this.toRecord());
  }

  /** Called when another node has reported the address of a director. */
  suggest(node: NodeId, address: SocketAddress): void {
    const known = this.known.get(node);
    if (known === undefined) {
      this.learn(node, address);
      return;
    }
    const others = (this.suggested.get(node) ?? []).filter((each) => !sameAddress(each, address));
    this.suggested.set(node, [address, ...others].slice(0, SUGGESTIONS_MAX));
  }

  /** Returns the addresses where the director may be: the known one, the one given by the user, then the suggested ones. */
  candidates(node: NodeId): readonly SocketAddress[] {
    const known = this.known.get(node);
    if (known === undefined) return [];
    const given = this.given.get(node);
    const all = [known, ...(given === undefined ? [] : [given]), ...(this.suggested.get(node) ?? [])];
    return all.filter((address, index) => all.findIndex((other) => sameAddress(other, address)) === index);
  }

  toRecord(): Record<string, string> {
    return Object.fromEntries([...this.known].map(([node, address]) => [node, formatAddress(address)]));
  }
}

/** Limits the number of addresses that a search tries per director. */
const SUGGESTIONS_MAX = 3;
