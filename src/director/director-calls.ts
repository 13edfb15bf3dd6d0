import { linkSignals, type NodeId, RpcError, type SocketAddress, sameAddress } from '../base/index.js';
import type { CallOptions, ChannelPool, MethodRef } from '../rpc/index.js';

export interface DirectorCallsDependencies {
  readonly channels: ChannelPool;
  /** Returns the address of a director, or `undefined` when it is not known. */
  readonly addressOf: (node: NodeId) => SocketAddress | undefined;
}

/** Calls other directors by their ids, at the addresses that are current when a call starts. */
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
        channel.unary(method, request, { ...options, signal }),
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

interface RunningCall {
  readonly to: NodeId;
  readonly address: SocketAddress;
  readonly moved: AbortController;
}
