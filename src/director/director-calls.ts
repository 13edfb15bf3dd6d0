import { linkSignals, type NodeId, RpcError, type SocketAddress, sameAddress } from '../base/index.js';
import type { CallOptions, ChannelPool, Implementation, MethodRef, UntypedHandler } from '../rpc/index.js';

export interface DirectorCallsDependencies {
  readonly channels: ChannelPool;
  readonly clusterId: string;
  /** Returns the address of a director, or `undefined` when it is not known. */
  readonly addressOf: (node: NodeId) => SocketAddress | undefined;
}

/**
 * Calls other directors by their ids, at the addresses that are current when a call starts. A director of another cluster may have
 * the same id and address, so each call names its cluster. The connection cannot, because a director that has lost its data learns
 * of that from its former cluster's calls.
 */
export class DirectorCalls {
  private readonly deps: DirectorCallsDependencies;
  private readonly running = new Set<RunningCall>();

  constructor(deps: DirectorCallsDependencies) {
    this.deps = deps;
  }

  /** @throws RpcError the call's error; `NO_LEADER` when no address is known, `CONNECTION_LOST` when it changes */
  async unary(to: NodeId, method: MethodRef, request: unknown, options: CallOptions): Promise<unknown> {
    const address = this.deps.addressOf(to);
    if (address === undefined) throw RpcError.of('NO_LEADER', `the address of director ${to} is not known`);
    const call: RunningCall = { to, address, moved: new AbortController() };
    const { signal, unlink } = linkSignals(call.moved.signal, options.signal);
    this.running.add(call);
    try {
      return await this.deps.channels.use({ address, role: 'director', id: to }, (channel) =>
        channel.unary(method, request, { ...options, signal, headers: { [CLUSTER_HEADER]: this.deps.clusterId } }),
      );
    } finally {
      this.running.delete(call);
      unlink();
    }
  }

  /** Aborts calls to directors that have moved to another address, because they might never be answered. */
  refresh(): void {
    for (const { to, address, moved } of this.running) {
      const present = this.deps.addressOf(to);
      if (present === undefined || sameAddress(present, address)) continue;
      moved.abort(RpcError.of('CONNECTION_LOST', `director ${to} has moved to another address`));
    }
  }
}

/** Makes a service reject the calls that {@link DirectorCalls} of another cluster sends. */
export function forOwnCluster(
  { service, handlers }: Implementation,
  clusterId: () => string | undefined,
): Implementation {
  const check =
    (handler: UntypedHandler): UntypedHandler =>
    (input, context) => {
      const named = context.headers[CLUSTER_HEADER];
      if (named === undefined || named === clusterId()) return handler(input, context);
      throw RpcError.of('NO_LEADER', `the director at this address does not belong to cluster ${named}`);
    };
  return { service, handlers: Object.fromEntries(Object.entries(handlers).map(([name, each]) => [name, check(each)])) };
}

export const CLUSTER_HEADER = 'flotilla-cluster';

interface RunningCall {
  readonly to: NodeId;
  readonly address: SocketAddress;
  readonly moved: AbortController;
}
