import { defineService, serverStream, unary } from '../rpc/index.js';
import {
  type ClientReport,
  clientReportSchema,
  type EncodedWatchMessage,
  type LeaseReply,
  type RegisterRequest,
  type RenewRequest,
  registerRequestSchema,
  renewRequestSchema,
  type SetStateReply,
  type SetStateRequest,
  setStateRequestSchema,
  type WatchRequest,
  type WorkerKeyRequest,
  watchRequestSchema,
  workerKeySchema,
} from './messages.js';

/**
 * The worker registry service of the directors. Every node may call `watch`, `ready` and `report`. The other methods
 * are for a worker that acts on its own record; anyone else gets `FORBIDDEN`. They are not marked idempotent, because
 * such calls may be sent as 0-RTT data, which can be replayed: a replayed registration would bring a dead worker back.
 *
 * A worker's id must be that in its certificate, optionally followed by a dash and a suffix.
 */
export const RegistryService = defineService('flotilla.registry', {
  /**
   * Fails with `WORKER_ID_IN_USE` while another instance with that id runs at another address. An identical registration only renews,
   * and a changed one keeps the `draining` state. A wildcard host is replaced by the address that the director sees.
   */
  register: unary<RegisterRequest, LeaseReply>({ input: registerRequestSchema }),
  /**
   * Any director renews. A worker calls it after a third of its lease, or after `renewInMs` if that is earlier, and asks another director
   * too if the answer is late or `NO_LEADER`. After `LEASE_UNKNOWN`, it registers again. An outdated `leaseMs` keeps the current duration.
   */
  renew: unary<RenewRequest, LeaseReply>({ input: renewRequestSchema }),
  /** The reply tells a draining worker how long to keep accepting calls, because clients may not know its replacement yet. */
  setState: unary<SetStateRequest, SetStateReply>({ input: setStateRequestSchema }),
  deregister: unary<WorkerKeyRequest, Record<string, never>>({ input: workerKeySchema }),
  /** Answers if the director is in contact with the leader, and fails with `NO_LEADER` otherwise. The reply lists all directors. */
  ready: unary<Record<string, never>, { readonly directors?: readonly string[] }>({ idempotent: true }),
  /** A client reports what only it can see: calls that reached no worker. */
  report: unary<ClientReport, Record<string, never>>({ input: clientReportSchema }),
  watch: { ...serverStream<WatchRequest, EncodedWatchMessage>({ input: watchRequestSchema }), isWatch: true },
});
