import { defineService, type Implementation, implement, unary } from '../rpc/index.js';
import type { NodeActivity } from './activity.js';
import type { NodeStats } from './stats.js';

/** The service that all directors and workers offer to every node. */
export const NodeService = defineService('flotilla.node', {
  /**
   * Replies immediately, which shows that the node's event loop is running. A worker includes its instance id, and the
   * reason if it is not ready.
   */
  ping: unary<Record<string, never>, { readonly instance?: string; readonly unready?: string }>({ idempotent: true }),
  stats: unary<Record<string, never>, NodeStats>({ idempotent: true }),
  /** The node's activity over the last hour. Only administrators and directors get the texts of errors. */
  activity: unary<Record<string, never>, NodeActivity>({ idempotent: true }),
  /** The known director addresses, as `host:port`. */
  directors: unary<Record<string, never>, { readonly directors: readonly string[] }>({ idempotent: true }),
});

export interface NodeServiceDependencies {
  readonly reporter: { report(): NodeStats; activity(hasMessages: boolean): NodeActivity };
  /** Returns the director addresses that this node knows. */
  readonly directors: () => readonly string[];
  /** The instance of a worker's registration. */
  readonly instance?: string | undefined;
  /** Returns why a worker takes no new work. */
  readonly unready?: (() => string | undefined) | undefined;
}

export function implementNodeService(deps: NodeServiceDependencies): Implementation {
  const { reporter, directors, instance } = deps;
  const pong = instance === undefined ? {} : { instance };
  return implement(NodeService, {
    ping: () => {
      const unready = deps.unready?.();
      return unready === undefined ? pong : { ...pong, unready };
    },
    stats: () => reporter.report(),
    activity: (_input, { peer }) => reporter.activity(peer.may('administer')),
    directors: () => ({ directors: directors() }),
  });
}
