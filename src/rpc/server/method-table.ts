import { FlotillaError, type LatencyHistogram, RpcError } from '../../base/index.js';
import type { CallPeer } from '../access-policy.js';
import { bufferLimitProblem } from '../buffer-limit.js';
import type { MethodRef } from '../caller.js';
import { earlierNamesOf } from '../earlier-names.js';
import { chainServer, hasStreamResult, type ServerInterceptor } from '../interceptor.js';
import { HandlerTimer, MethodCalls, type MethodLatency } from '../latency.js';
import type { CompressionPolicy } from '../messages/payload.js';
import { expiredError } from '../overload/errors.js';
import { isExemptFromShedding } from '../overload/load-shedder.js';
import {
  type AnyMethod,
  type CallContext,
  INTERNAL_PREFIX,
  isLimited,
  methodName,
  type Service,
  type UntypedHandler,
} from '../service.js';
import { SlotService } from '../slot-service.js';
import type { Backlog } from './backlog.js';
import { Batcher, type BatchHost } from './batcher.js';
import { callOf, contextOf, outputOf, throwIfRevoked } from './call-context.js';
import { isRejection } from './handler-error.js';
import { holdingOutput } from './handler-output.js';
import type { MethodBacklog } from './method-backlog.js';
import { MethodFaults, type MethodOutcomes } from './method-faults.js';
import { MethodCapacity, type MethodSlots, SlotPool } from './method-slots.js';
import type { ServerOptions } from './options.js';

/** A method that the server offers. */
export interface ServedMethod {
  readonly name: string;
  /** The name that the caller has used: `name`, or an earlier one. @internal */
  readonly calledName: string;
  /** As `service.method`. @internal */
  readonly earlierNames: readonly string[];
  readonly definition: AnyMethod;
  /**
   * Whether its calls count against the application limits: true for application services and the metadata, false for
   * the cluster's internal methods.
   */
  readonly isOfUsers: boolean;
  /** Whether it is one of the framework's own methods. @internal */
  readonly isInternal: boolean;
  /** The permission that callers need; `undefined` for internal methods, whose handlers check it themselves. */
  readonly right: string | undefined;
  /** How its replies are compressed, for clients that support it. */
  readonly compression: CompressionPolicy;
  /** The slots of a method with `concurrency`. */
  readonly slots: MethodSlots | undefined;
  /** Counts calls against `slots` and the method's other limits. @internal */
  readonly capacity: MethodCapacity | undefined;
  /** Where its calls wait for the event loop. Internal calls never wait, and batched ones wait for their batch. @internal */
  readonly backlog: MethodBacklog | undefined;
  /** Whether its calls count as in-flight. The slot exchange does not, because it must not delay a drain. */
  readonly isWork: boolean;
  /** Statistics of its calls. */
  readonly calls: MethodCalls;
  /** @internal */
  readonly faults: MethodFaults;
  readonly timer: HandlerTimer;
  /** Shared by all names of the method. @internal */
  readonly handlers: { running: number };
  /** Counts its running handlers for the watchdog thread. */
  readonly running: { count(by: 1 | -1): void } | undefined;
  /** The handler. For application services it is wrapped in all interceptors. */
  readonly handler: UntypedHandler;
  /** @internal */
  readonly isIntercepted: boolean;
}

export type MethodTableOptions = Pick<ServerOptions, 'services' | 'interceptors' | 'compression' | 'runningOf'>;

interface MethodHost extends BatchHost {
  /** @internal */
  readonly backlog: Backlog;
  /** @internal */
  readonly loadShedding?: boolean | undefined;
}

/** The methods of a server by name and by the number that its hello gives them. */
export class MethodTable {
  /** Sorted by method number. */
  readonly names: readonly string[];
  /** The numbers of the application's methods with a stream of replies. @internal */
  readonly streamNumbers: readonly number[];
  private readonly byNumber: readonly ServedMethod[];
  private readonly byName: Map<string, ServedMethod>;
  /** For the permission of each name of a renamed method: those of all its names. */
  private readonly equivalents = new Map<string, readonly string[]>();

  /** @throws FlotillaError `SERVICE_INVALID` when two methods have the same current or earlier name */
  constructor({ services, interceptors = [], compression, runningOf }: MethodTableOptions, host: MethodHost) {
    const byName = new Map<string, ServedMethod>();
    const slotGroups = new Map<string, SlotPool>();
    for (const { service, handlers } of services) {
      for (const [name, definition] of Object.entries(service.methods)) {
        const fullName = methodName(service.name, name);
        if (byName.has(fullName)) throw new FlotillaError('SERVICE_INVALID', `method ${fullName} is served twice`);
        checkBufferLimit(fullName, definition);
        const own = handlers[name] ?? missing(fullName);
        const capacity = capacityOf(definition, slotGroups, own, host);
        const handler = capacity instanceof Batcher ? capacity.add : holdingOutput(definition.kind, own);
        const ref = { name: fullName, definition };
        const policy = typeof compression === 'function' ? compression(fullName) : compression;
        const isInternal = service.name.startsWith(INTERNAL_PREFIX);
        byName.set(fullName, {
          name: fullName,
          calledName: fullName,
          earlierNames: earlierNamesOf({ name: fullName, definition }),
          definition,
          slots: capacity?.pool,
          capacity,
          backlog: backlogOf(ref, service, host),
          isWork: service !== SlotService,
          calls: new MethodCalls(fullName),
          faults: new MethodFaults(),
          timer: new HandlerTimer(),
          handlers: { running: 0 },
          running: runningOf?.(fullName),
          compression: policy,
          isInternal,
          isOfUsers: !isInternal || definition.forUsers === true,
          right: isInternal ? undefined : `call:${fullName}`,
          ...intercepted(isInternal ? [] : interceptors, handler, ref),
        });
      }
    }
    this.byName = byName;
    this.byNumber = [...byName.values()];
    this.names = [...byName.keys()];
    this.streamNumbers = this.byNumber.flatMap(({ isInternal, definition }, number) =>
      !isInternal && hasStreamResult(definition.kind) ? [number] : [],
    );
    this.addEarlierNames();
  }

  /** The methods under all their names. @internal */
  get all(): ServedMethod[] {
    return [...this.byName.values()];
  }

  /** Whether a peer has the permission to call a method, under any of that method's names. @internal */
  allows(peer: Pick<CallPeer, 'may'>, permission: string): boolean {
    return peer.may(permission) || this.equivalents.get(permission)?.some((other) => peer.may(other)) === true;
  }

  latencies(): MethodLatency[] {
    return this.byNumber.flatMap(({ calls }) => calls.latencies());
  }

  /** @internal */
  outcomes(): MethodOutcomes[] {
    return this.byNumber
      .filter(({ isInternal }) => !isInternal)
      .map(({ name, definition, calls, faults, handlers }) => {
        const successes = calls.latencies().filter(({ code }) => code === 'OK');
        const served = successes.reduce((sum, { latency }) => sum + latency.count, faults.excused);
        return { method: name, served, openStreams: definition.kind === 'unary' ? 0 : handlers.running, faults };
      });
  }

  /** @internal */
  batchSizes(): { readonly method: string; readonly sizes: LatencyHistogram }[] {
    return this.byNumber.flatMap(({ name, capacity }) =>
      capacity instanceof Batcher ? [{ method: name, sizes: capacity.sizes }] : [],
    );
  }

  /** Fails the calls that wait for their batch. @internal */
  rejectWaiting(error: RpcError): void {
    for (const { capacity } of this.byNumber) if (capacity instanceof Batcher) capacity.rejectWaiting(error);
  }

  find(name: string | undefined, number: number): ServedMethod | undefined {
    return name === undefined ? this.byNumber[number] : this.byName.get(name);
  }

  /** An earlier name shares the method's handler, slots and statistics. It has no number, so callers send it as text. */
  private addEarlierNames(): void {
    for (const served of this.byNumber) {
      const { earlierNames } = served;
      if (earlierNames.length === 0) continue;
      for (const calledName of earlierNames) {
        const other = this.byName.get(calledName);
        if (other !== undefined) {
          const message = `${calledName} is an earlier name of ${served.name}, but also names the method ${other.name}`;
          throw new FlotillaError('SERVICE_INVALID', message);
        }
        this.byName.set(calledName, { ...served, calledName, right: `call:${calledName}` });
      }
      const permissions = [served.name, ...earlierNames].map((name) => `call:${name}`);
      for (const permission of permissions) this.equivalents.set(permission, permissions);
    }
  }
}

function checkBufferLimit(method: string, definition: AnyMethod): void {
  const problem = bufferLimitProblem(method, definition);
  if (problem !== undefined) throw new FlotillaError('SERVICE_INVALID', problem);
}

/** To keep their calls in order, the methods of an actor type share a part, and so do all methods without load shedding. */
function backlogOf({ name, definition }: MethodRef, service: Service, host: MethodHost): MethodBacklog | undefined {
  if (name.startsWith(INTERNAL_PREFIX) || definition.batch !== undefined) return undefined;
  const inseparable = definition.shardOf === undefined ? [definition] : Object.values(service.methods);
  const isExempt = inseparable.every((method) => isExemptFromShedding(method, host));
  return host.backlog.partFor(isExempt ? EXEMPT_METHODS : (definition.shardOf ?? name));
}

const EXEMPT_METHODS = Symbol('methods without load shedding');

function intercepted(
  interceptors: readonly ServerInterceptor[],
  handler: UntypedHandler,
  ref: MethodRef,
): Pick<ServedMethod, 'handler' | 'isIntercepted'> {
  if (interceptors.length === 0) return { handler, isIntercepted: false };
  const adopt = (result: unknown, context: CallContext): unknown => outputOf(context).adopt(result);
  return { handler: chainServer(interceptors.map(layerOf), countingRuns(handler), ref, adopt), isIntercepted: true };
}

/** Completes the context that the interceptor at position `depth` passes on, and keeps its async context for the log. */
function layerOf(interceptor: ServerInterceptor, depth: number): ServerInterceptor {
  return (next, method) =>
    interceptor((input, context) => {
      try {
        return next(input, contextOf(context));
      } finally {
        // Afterwards, to include what the handler has stored with `enterWith`.
        callOf(context)?.logScope?.capture(depth);
      }
    }, method);
}

/** An interceptor may call `next` several times, and a rejection then says nothing about the other runs. */
function countingRuns(handler: UntypedHandler): UntypedHandler {
  return (input, context) => {
    const call = callOf(context);
    if (call?.runs === undefined) return handler(input, context);
    call.runs += 1;
    try {
      throwIfAbandoned(context);
      return handler(input, context);
    } catch (error) {
      // A redirect stays one, however often an interceptor retries it.
      if (call.runs === 1 && isRejection(error)) call.runs = 0;
      throw error;
    }
  };
}

/** An asynchronous interceptor or schema may reach the handler after a deadline, a cancellation or a revocation. */
export function throwIfAbandoned(context: CallContext): void {
  const reason = callOf(context)?.abortReason;
  if (reason !== undefined) throw reason;
  if (context.remainingMs() === 0) throw expiredError();
  throwIfRevoked(context);
}

/** Methods with the same `slotGroup` share the slots of the first of them. */
function capacityOf(
  definition: AnyMethod,
  groups: Map<string, SlotPool>,
  handler: UntypedHandler,
  host: BatchHost,
): MethodCapacity | undefined {
  if (!isLimited(definition)) return undefined;
  const { batch, slotGroup, concurrency = batch === undefined ? Number.POSITIVE_INFINITY : 1 } = definition;
  const slots = (slotGroup === undefined ? undefined : groups.get(slotGroup)) ?? new SlotPool(concurrency);
  if (slotGroup !== undefined) groups.set(slotGroup, slots);
  return batch === undefined
    ? new MethodCapacity(slots, definition.concurrencyPerKey)
    : new Batcher(slots, definition, handler, host);
}

function missing(name: string): UntypedHandler {
  return (_input: unknown, _context: CallContext) => {
    throw RpcError.of('METHOD_UNKNOWN', `method ${name} has no handler`);
  };
}
