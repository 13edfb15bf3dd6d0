import { defineService, type Implementation, implement, unary } from '../rpc/index.js';
import type { NodeActivity } from './activity.js';
import type { NodeStats } from './stats.js';

/** The service that all directors and workers offer to every node. */
export const NodeService = defineService('flotilla.node', {
  /** Answers at once, which shows that the event loop of the node is running. A worker tells which process it is. */
  ping: unary<Record<string, never>, { readonly instance?: string }>({ idempotent: true }),
  stats: unary<Record<string, never>, NodeStats>({ idempotent: true }),
  /** What the node has done in the last hour. Nodes before 0.2.0 do not know this. */
  activity: unary<Record<string, never>, NodeActivity>({ idempotent: true }),
  /** The addresses at which directors may be, as `host:port`. Nodes before 0.2.0 do not know this. */
  directors: unary<Record<string, never>, { readonly directors: readonly string[] }>({ idempotent: true }),
});

export interface NodeServiceDependencies {
  readonly reporter: { report(): NodeStats; activity(): NodeActivity };
  /** Returns where directors may be, as far as this node knows. */
  readonly directors: () => readonly string[];
  /** The instance of a worker's registration. */
  readonly instance?: string | undefined;
}

export function implementNodeService({ reporter, directors, instance }: NodeServiceDependencies): Implementation {
  const pong = instance === undefined ? {} : { instance };
  return implement(NodeService, {
    ping: () => pong,
    stats: () => reporter.report(),
    activity: () => reporter.activity(),
    directors: () => ({ directors: directors() }),
  });
}
