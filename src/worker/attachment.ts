import type { Clock, Logger, NodeId, Random } from '../base/index.js';
import type { ClusterClient } from '../client/index.js';
import type { Metric } from '../observability/index.js';
import type { Implementation, MethodRef } from '../rpc/index.js';

/** An implementation that has state or background work on each worker that serves it, such as an actor type. */
export interface AttachedImplementation extends Implementation {
  /** The permissions that its workers need. `Cluster.local` and `flotilla up` grant them. */
  readonly rights: readonly string[];
  /** Called once by each worker, before it serves calls. It must not start anything. */
  attach(host: WorkerHost): Attachment;
}

/** What a worker offers its attachments. */
export interface WorkerHost {
  readonly id: NodeId;
  /** Different for each start of a worker. */
  readonly instance: string;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /**
   * Like `Worker.client`.
   *
   * @throws RpcError `CONNECT_FAILED` when no director answers within 10 s
   */
  client(): Promise<ClusterClient>;
  /** The option `rpc.loadShedding`. @internal */
  readonly loadShedding: boolean;
  /** How long the worker may pause before directors or clients treat it as failed. @internal */
  readonly toleratedPauseMs: number;
  /** Why the worker takes no new work; `undefined` while it is ready. @internal */
  unready(): string | undefined;
  /** Calls the `internalService` of a registered worker. @internal */
  askWorker(instance: string, method: MethodRef, input: unknown, timeoutMs: number): Promise<unknown>;
}

/** The part of an {@link AttachedImplementation} that runs on one worker. */
export interface Attachment {
  /** Replace the handlers of the implementation on this worker. */
  readonly handlers?: Implementation['handlers'];
  /** Served to the attachments of other workers, and not registered. @internal */
  readonly internalService?: Implementation;
  /** Whether the worker accepts calls until {@link drain} has resolved, for at most half of its drain timeout. Default false. */
  readonly servesWhileDraining?: boolean;
  /** Added to the metrics of the worker. */
  metrics?(): readonly Metric[];
  /** Called when the worker begins to register. */
  start(): void;
  /** Called after the first registration. The worker is unready until it resolves, and a rejection fails the start. @internal */
  prepare?(): Promise<void>;
  /** Whether the cluster accepts the implementation. `Worker.start` waits for it, and fails if it rejects. @internal */
  readonly verified?: Promise<unknown>;
  /** `Worker.start` waits for it after the first registration, for at most 2 s. It must not reject. */
  ready?(): Promise<void>;
  /** Why `/readyz` should fail, although the worker takes work. @internal */
  notReady?(): string | undefined;
  /** Called when `WorkerHost.unready` has changed. @internal */
  onReadinessChange?(): void;
  /** Called before any attachment drains. It must settle within `timeoutMs`. @internal */
  beforeDrain?(timeoutMs: number): Promise<void>;
  /** Called when the worker begins to drain. The worker waits for it at most `timeoutMs`, and keeps its client open that long. */
  drain(timeoutMs: number): Promise<void>;
  /** Called in a drain when the worker's calls have ended, so that none of them can need the attachment. @internal */
  onCallsEnded?(): void;
  /** Called last, with or without a drain, before the client of the worker is closed. It must not reject. */
  close(): void | Promise<void>;
}

export function isAttached(implementation: Implementation): implementation is AttachedImplementation {
  return typeof (implementation as Partial<AttachedImplementation> | undefined)?.attach === 'function';
}

/** The permissions that workers need for these services. */
export function requiredPermissions(services: readonly Implementation[]): string[] {
  // `Worker.start` reports a `services` option that is not an array of implementations.
  if (!Array.isArray(services)) return [];
  return services.filter(isAttached).flatMap(({ rights }) => rights);
}

/** The command that grants `permissions` to all workers. */
export function grantCommand(permissions: readonly string[]): string {
  return `flotilla access grant ${['worker:*', ...permissions].map((word) => `'${word}'`).join(' ')}`;
}

/** Adds `permissions` to the rule for all workers. @throws RpcError as `ClusterAdmin.setAccess` */
export async function grantToWorkers(admin: ClusterClient['admin'], permissions: readonly string[]): Promise<void> {
  const { all } = await admin.accessRules();
  const present = all.find(({ who }) => who === 'worker:*')?.rights ?? [];
  await admin.setAccess('worker:*', [...new Set([...present, ...permissions])]);
}
