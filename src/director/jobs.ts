import { isTransient, linkSignals, messageOf, type NodeId, RpcError, type Timer, waitAtMost } from '../base/index.js';
import type { BrokerDependencies, JobBroker } from '../jobs/broker/index.js';
import { type JobObstacles, type JobOperation, type JobRequest, JobService } from '../jobs/protocol/index.js';
import { JOB_KEYS } from '../metadata/index.js';
import type { Metric } from '../observability/index.js';
import {
  type CallContext,
  CallingPeer,
  type CallPeer,
  callOf,
  type Implementation,
  LEADER_HEADER,
  methodRef,
  type UntypedHandler,
} from '../rpc/index.js';
import type { DirectorCalls } from './director-calls.js';

export interface DirectorJobsDependencies extends BrokerDependencies {
  readonly node: NodeId;
  readonly calls: DirectorCalls;
  readonly addressOf: (director: NodeId) => string | undefined;
}

type RequestContext = Pick<CallContext, 'signal'> & Partial<CallContext>;

/** A director's durable jobs. The leader runs the broker once the cluster has had a job, and the others forward to it. */
export class DirectorJobs {
  readonly service: Implementation;
  private readonly deps: DirectorJobsDependencies;
  private readonly stopListening: () => void;
  /** Ends the broker or the forwarded calls when the leadership changes. */
  private term = new AbortController();
  private opening: Promise<JobBroker> | undefined;
  private broker: JobBroker | undefined;
  private timer: Timer | undefined;

  constructor(deps: DirectorJobsDependencies) {
    this.deps = deps;
    this.stopListening = deps.metadata.group.onLeadership(() => this.restart());
    const handlers: Record<string, UntypedHandler> = {};
    for (const operation of Object.keys(JobService.methods) as JobOperation[]) {
      handlers[operation] = (input, context) =>
        this.request({ operation, input, peer: context.peer, headers: context.headers }, context);
    }
    handlers.forward = (input, context) => {
      const request = forwardedRequest(input, context);
      // Otherwise all clients of a follower would share the slots of its certificate.
      callOf(context)?.chargeTo?.(request.peer.fingerprint);
      return this.serve(request, context);
    };
    handlers.forwardWork = (input, context) => {
      const request = forwardedRequest(input, context);
      // The request has a slot of its worker at the follower. The polls of thousands of workers must not also take the
      // slots that the follower needs here for proposals and renewals.
      callOf(context)?.setWaiting?.(true);
      return this.serve(request, context);
    };
    this.service = { service: JobService, handlers };
  }

  /** Whether the cluster has ever had a job, according to this director's replica. */
  get areUsed(): boolean {
    return this.deps.metadata.machine.get(JOB_KEYS.leader) !== undefined;
  }

  /** Answers a request, wherever the leader is. */
  async request(request: JobRequest, context?: RequestContext): Promise<unknown> {
    const { metadata, calls, node, addressOf } = this.deps;
    const { leader = node } = metadata.group.leadership;
    if (leader === node) return await this.serve(request, context);
    const { id, role, organizations = [], notAfterMs, fingerprint } = request.peer;
    const forwarded = { ...request, peer: { id, role, organizations, notAfterMs, fingerprint } };
    const isWork = role === 'worker' && (request.operation === 'take' || request.operation === 'report');
    const { signal: term } = this.term;
    const { signal, unlink } = linkSignals(term, context?.signal);
    const timeoutMs = context?.remainingMs?.() ?? TIMEOUT_MS;
    try {
      const reply = await calls.unary(leader, isWork ? FORWARD_WORK : FORWARD, forwarded, { signal, timeoutMs });
      context?.setHeader?.(LEADER_HEADER, addressOf(leader) ?? '');
      return reply;
    } catch (error) {
      throw term.aborted ? term.reason : error;
    } finally {
      unlink();
    }
  }

  /** The jobs' part of the director's status. @param peer who asks, unless that is the director's own process */
  status(peer?: CallPeer): { readonly servesJobs?: boolean; readonly jobObstacles?: JobObstacles } {
    if (!this.areUsed) return {};
    const jobObstacles = this.broker?.obstacles(peer);
    return { servesJobs: this.broker !== undefined, ...(jobObstacles && { jobObstacles }) };
  }

  metrics(): readonly Metric[] {
    return this.broker?.metrics() ?? [];
  }

  close(): void {
    this.stopListening();
    this.stop();
  }

  private async serve(request: JobRequest, context: RequestContext | undefined): Promise<unknown> {
    const { metadata, access } = this.deps;
    const { operation, peer } = request;
    let mayHaveWritten = false;
    const timer = this.stopWhenStalled(context);
    try {
      if (!metadata.group.leadership.isLeading || access.may(peer, 'administer') === undefined) {
        throw RpcError.of('NO_LEADER', 'the directors have no leader');
      }
      // Loading a large backlog can take longer than a lease, so workers keep their claims meanwhile.
      if (
        this.broker === undefined &&
        operation === 'take' &&
        !(await waitAtMost(this.deps.clock, LOADING_HOLD_MS, this.open()))
      ) {
        return { session: (request.input as { readonly session?: unknown } | undefined)?.session, start: [], stop: [] };
      }
      const broker = this.broker ?? (await this.open());
      mayHaveWritten = operation === 'submit' || operation === 'change' || operation === 'configure';
      return await broker.handle(
        request,
        new CallingPeer(peer, access),
        ABORTABLE.has(operation) ? context?.signal : undefined,
      );
    } catch (thrown) {
      const error = RpcError.from(thrown);
      // A transient error describes only the broker's last step. For example, a write is committed, and then the leader
      // is deposed before it can confirm its reply.
      throw mayHaveWritten && isTransient(error) ? error.asMaybeExecuted() : error;
    } finally {
      timer?.cancel();
    }
  }

  /** A request's long timeout is meant for slow links. So it is answered early if the store commits nothing at all. */
  private stopWhenStalled(context: RequestContext | undefined): Pick<Timer, 'cancel'> | undefined {
    if ((context?.remainingMs?.() ?? 0) <= STALL_MS) return undefined;
    const { clock, metadata } = this.deps;
    let timer: Timer;
    const watch = (): void => {
      const { revision } = metadata.machine;
      const check = (): void => {
        if (metadata.machine.revision !== revision) watch();
        else callOf(context as CallContext)?.stop?.(RpcError.of('DEADLINE', 'the directors commit nothing'));
      };
      timer = clock.setTimer(STALL_MS, check, { unref: true });
    };
    watch();
    return { cancel: () => timer.cancel() };
  }

  private open(): Promise<JobBroker> {
    this.opening ??= this.openBroker(this.term.signal);
    return this.opening;
  }

  private async openBroker(term: AbortSignal): Promise<JobBroker> {
    const { clock, logger } = this.deps;
    const ending = new AbortController();
    term.throwIfAborted();
    term.addEventListener('abort', () => ending.abort(term.reason));
    ending.signal.addEventListener('abort', () => {
      if (term.aborted) return;
      logger.warn({ error: messageOf(ending.signal.reason) }, 'jobs are stopped until they can be stored again');
      this.timer = clock.setTimer(RESTART_MS, () => this.restart(), { unref: true });
    });
    try {
      const broker = await (await loadJobBroker()).JobBroker.open(this.deps, ending);
      if (!term.aborted) this.broker = broker;
      return broker;
    } catch (error) {
      ending.abort(error);
      throw error;
    }
  }

  private restart(): void {
    this.stop();
    this.term = new AbortController();
    // A failure is logged, and retried.
    if (this.deps.metadata.group.leadership.isLeading && this.areUsed) this.open().catch(() => undefined);
  }

  private stop(): void {
    this.term.abort(RpcError.of('NO_LEADER', 'the leader has changed', { maybeExecuted: true }));
    this.timer?.cancel();
    this.opening = undefined;
    this.broker = undefined;
  }
}

/** @throws RpcError `FORBIDDEN` unless a director has sent it */
function forwardedRequest(input: unknown, { peer }: CallContext): JobRequest {
  if (peer.role !== 'director') throw RpcError.of('FORBIDDEN', 'only directors forward requests');
  return input as JobRequest;
}

/** A simulation calls this first, because an import takes real time. */
export function loadJobBroker(): NonNullable<typeof loading> {
  loading ??= import('../jobs/broker/index.js');
  return loading;
}

let loading: Promise<{ readonly JobBroker: typeof JobBroker }> | undefined;
const FORWARD = methodRef(JobService, 'forward');
const FORWARD_WORK = methodRef(JobService, 'forwardWork');
const ABORTABLE: ReadonlySet<JobOperation> = new Set(['wait', 'list', 'children', 'queues']);
const TIMEOUT_MS = 10_000;
/** As long as a client waits for a leader. */
const STALL_MS = 20_000;
const LOADING_HOLD_MS = 1_000;
const RESTART_MS = 1_000;
