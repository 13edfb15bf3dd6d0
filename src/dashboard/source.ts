import type { ClusterMember, ClusterStatus } from '../admin/index.js';
import type { Clock, Logger, NodeId, SocketAddress } from '../base/index.js';
import type { Metadata } from '../metadata/index.js';
import type { NodeActivity } from '../node/index.js';
import type { CallPeer, ChannelPool, ForbiddenCall } from '../rpc/index.js';
import type { JobReader } from './job-requests.js';
import type { JobAction } from './snapshot.js';

/** What the dashboard needs from the director that serves it. */
export interface DashboardSource {
  readonly id: NodeId;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Calls to the other nodes. The director closes the pool. */
  readonly channels: ChannelPool;
  status(): ClusterStatus;
  members(): readonly ClusterMember[];
  activity(): NodeActivity;
  /** `undefined` while the director bootstraps or joins its cluster. */
  metadata(): Metadata | undefined;
  /**
   * The jobs that the holder of a DER certificate may see; without one, all. `undefined` if the cluster has never had a job.
   *
   * @param signal ends the reader's requests
   */
  jobs(certificate: Uint8Array | undefined, signal: AbortSignal): JobReader | undefined;
  /**
   * Applies an action as the holder of a DER certificate, or without one as an administrator, and records it in the audit log.
   *
   * @throws RpcError why it has failed
   */
  act(certificate: Uint8Array | undefined, remote: SocketAddress, action: JobAction): Promise<void>;
  /** The holder of a DER client certificate, with its permissions; `undefined` for any other certificate. */
  holderOf(certificate: Uint8Array): Pick<CallPeer, 'id' | 'may'> | undefined;
  /** Logs a denied request. `certificate` is the sender's, in DER, if there is one. */
  onForbidden(certificate: Uint8Array | undefined, call: Omit<ForbiddenCall, 'peer'>): void;
}
