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
 */
export const RegistryService = defineService('flotilla.registry', {
  register: unary<RegisterRequest, LeaseReply>({ input: registerRequestSchema }),
  renew: unary<RenewRequest, LeaseReply>({ input: renewRequestSchema }),
  setState: unary<SetStateRequest, SetStateReply>({ input: setStateRequestSchema }),
  deregister: unary<WorkerKeyRequest, Record<string, never>>({ input: workerKeySchema }),
  /** Answers if the director is in contact with the leader, and fails with `NO_LEADER` otherwise. The reply lists all directors. */
  ready: unary<Record<string, never>, { readonly directors?: readonly string[] }>({ idempotent: true }),
  /** A client reports what only it can see: calls that reached no worker. */
  report: unary<ClientReport, Record<string, never>>({ input: clientReportSchema }),
  watch: { ...serverStream<WatchRequest, EncodedWatchMessage>({ input: watchRequestSchema }), isWatch: true },
});
