import { Rotation, type RpcError } from '../../base/index.js';
import type { CallGroup } from '../overload/call-groups.js';
import type { TimedCall } from '../overload/load-shedder.js';

/** The flows of one method, in round-robin order by certificate, then by connection, then by fairness key. */
export class BacklogFlows {
  /** No rotation and no flow is empty. */
  private readonly byCertificate = new Rotation<Rotation<ConnectionFlows>>();

  /** Returns the flow to which a call must be added. */
  flowOf({ source, flowKey: key }: BackloggedCall): Flow {
    const connections = this.byCertificate.get(source.peer.fingerprint) ?? new Rotation<ConnectionFlows>();
    const connection = connections.get(source.id) ?? { flows: new Rotation<Flow>() };
    const flow = connection.flows.get(key) ?? { source, key, calls: [], weightBytes: 0 };
    this.byCertificate.set(source.peer.fingerprint, connections);
    connections.set(source.id, connection);
    connection.flows.set(key, flow);
    return flow;
  }

  *[Symbol.iterator](): Generator<Flow> {
    for (const connections of this.byCertificate.values()) {
      for (const { flows } of connections.values()) yield* flows.values();
    }
  }

  /** The next flow whose replies can be sent. */
  next(): Flow | undefined {
    return this.byCertificate.find((connections) =>
      connections.find(({ flows }) => {
        const flow = flows.find((first) => first);
        return flow === undefined || isCongested(flow) ? undefined : flow;
      }),
    );
  }

  markServed({ source, key }: Flow): void {
    const connections = this.byCertificate.get(source.peer.fingerprint);
    this.byCertificate.markServed(source.peer.fingerprint);
    connections?.markServed(source.id);
    connections?.get(source.id)?.flows.markServed(key);
  }

  /** Must be called when a flow has become empty. */
  delete({ source, key }: Flow): void {
    const connections = this.byCertificate.get(source.peer.fingerprint) as Rotation<ConnectionFlows>;
    const { flows } = connections.get(source.id) as ConnectionFlows;
    flows.delete(key);
    if (flows.size === 0) connections.delete(source.id);
    if (connections.size === 0) this.byCertificate.delete(source.peer.fingerprint);
  }
}

/** Whether the next call of a flow has to wait until earlier replies have been sent. */
export function isCongested({ source, calls }: Flow): boolean {
  return calls[0] !== undefined && source.isCongested(calls[0].method);
}

/** The waiting calls of one connection, traffic class and fairness key, the oldest first. */
export interface Flow {
  readonly source: CallSource;
  readonly key: string;
  readonly calls: BackloggedCall[];
  weightBytes: number;
}

/** A call in the backlog. Either `start` or `reject` is called, once. */
export interface BackloggedCall extends TimedCall {
  /** The order of arrival, which the backlog sets. */
  sequence: number;
  readonly method: string;
  readonly source: CallSource;
  readonly flowKey: string;
  readonly group: CallGroup;
  /** Whether the call must not overtake others of its flow, because their handlers run one at a time. */
  readonly keepsOrder: boolean;
  /** About the memory that the call needs. */
  readonly weightBytes: number;
  /** False when the call was cancelled or its connection has ended. */
  isAwaited(): boolean;
  /** @param onEnd must be called when the call has ended */
  start(onEnd: () => void): void;
  reject(error: RpcError): void;
}

/** The connection of a call. */
interface CallSource {
  readonly id: string;
  readonly peer: { readonly fingerprint: string };
  /** Whether the client has to read replies before it may get more. */
  isCongested(method: string): boolean;
}

interface ConnectionFlows {
  readonly flows: Rotation<Flow>;
}
