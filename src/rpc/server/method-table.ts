import { FlotillaError, isPromise, RpcError } from '../../base/index.js';
import { chainServer } from '../interceptor.js';
import { HandlerTimer, MethodCalls, type MethodLatency } from '../latency.js';
import type { CompressionPolicy } from '../messages/payload.js';
import { type AnyMethod, type CallContext, INTERNAL_PREFIX, methodName, type UntypedHandler } from '../service.js';
import { SlotService } from '../slot-service.js';
import type { ServerOptions } from './options.js';

/** A method that the server offers. */
export interface ServedMethod {
  readonly name: string;
  readonly definition: AnyMethod;
  /**
   * Whether its calls count against the application limits: true for application services and the metadata, false for
   * the cluster's internal methods.
   */
  readonly isOfUsers: boolean;
  /**
   * The permission that callers need; `undefined` for the framework's own methods, whose handlers check it themselves.
   */
  readonly right: string | undefined;
  /** How its replies are compressed, for clients that support it. */
  readonly compression: CompressionPolicy;
  /** The slots of a method with `concurrency`. */
  readonly slots: MethodSlots | undefined;
  /** Whether its calls count as in-flight. The slot exchange does not, because it must not delay a drain. */
  readonly isWork: boolean;
  /** Statistics of its calls. */
  readonly calls: MethodCalls;
  readonly timer: HandlerTimer;
  /** Counts its running handlers for the watchdog thread. */
  readonly running: { count(by: 1 | -1): void } | undefined;
  /** The handler. For application services it is wrapped in all interceptors. */
  readonly handler: UntypedHandler;
}

/** The slots of a pool: those of running handlers, and those that are reserved for a client. */
export interface MethodSlots {
  readonly limit: number;
  taken: number;
  /** @internal */
  readonly isFull: boolean;
  /** @internal */
  heldBy(fingerprint: string): number;
  /** Counts a slot that is taken (1) or released (-1). @internal */
  count(by: 1 | -1, fingerprint: string): void;
}

class CountedSlots implements MethodSlots {
  readonly limit: number;
  taken = 0;
  private readonly byCertificate = new Map<string, number>();

  constructor(limit: number) {
    this.limit = limit;
  }

  get isFull(): boolean {
    return this.taken >= this.limit;
  }

  heldBy(fingerprint: string): number {
    return this.byCertificate.get(fingerprint) ?? 0;
  }

  count(by: 1 | -1, fingerprint: string): void {
    const held = this.heldBy(fingerprint) + by;
    this.taken += by;
    if (held === 0) this.byCertificate.delete(fingerprint);
    else this.byCertificate.set(fingerprint, held);
  }
}

export type MethodTableOptions = Pick<ServerOptions, 'services' | 'interceptors' | 'compression' | 'runningOf'>;

/** The methods of a server by name and by the number that its hello gives them. */
export class MethodTable {
  /** Sorted by method number. */
  readonly names: readonly string[];
  private readonly byNumber: readonly ServedMethod[];
  private readonly byName: ReadonlyMap<string, ServedMethod>;

  /** @throws FlotillaError `SERVICE_INVALID` when two services define the same method */
  constructor({ services, interceptors = [], compression, runningOf }: MethodTableOptions) {
    const byName = new Map<string, ServedMethod>();
    const slotGroups = new Map<string, MethodSlots>();
    for (const { service, handlers } of services) {
      for (const [name, definition] of Object.entries(service.methods)) {
        const fullName = methodName(service.name, name);
        if (byName.has(fullName)) throw new FlotillaError('SERVICE_INVALID', `method ${fullName} is served twice`);
        const handler = handlers[name] ?? missing(fullName);
        const ref = { name: fullName, definition };
        const policy = typeof compression === 'function' ? compression(fullName) : compression;
        const isInternal = service.name.startsWith(INTERNAL_PREFIX);
        byName.set(fullName, {
          name: fullName,
          definition,
          slots: slotsOf(definition, slotGroups),
          isWork: service !== SlotService,
          calls: new MethodCalls(fullName),
          timer: new HandlerTimer(),
          running: runningOf?.(fullName),
          compression: policy,
          isOfUsers: !isInternal || definition.forUsers === true,
          right: isInternal ? undefined : `call:${fullName}`,
          handler: isInternal ? handler : chainServer(interceptors, handler, ref),
        });
      }
    }
    this.byName = byName;
    this.byNumber = [...byName.values()];
    this.names = [...byName.keys()];
  }

  latencies(): MethodLatency[] {
    return this.byNumber.flatMap(({ calls }) => calls.latencies());
  }

  find(name: string | undefined, number: number): ServedMethod | undefined {
    return name === undefined ? this.byNumber[number] : this.byName.get(name);
  }
}

/** Methods with the same `slotGroup` share the slots of the first of them. */
function slotsOf(
  { concurrency, slotGroup }: AnyMethod & { readonly slotGroup?: string },
  groups: Map<string, MethodSlots>,
): MethodSlots | undefined {
  if (concurrency === undefined) return undefined;
  const slots = (slotGroup === undefined ? undefined : groups.get(slotGroup)) ?? new CountedSlots(concurrency);
  if (slotGroup !== undefined) groups.set(slotGroup, slots);
  return slots;
}

/** Checks a value against a method's schema. @throws RpcError `INPUT_INVALID` or `OUTPUT_INVALID` with `details.issues` */
export function validateMessage(schema: AnyMethod['input'], value: unknown, which: 'input' | 'output'): unknown {
  if (schema === undefined) return value;
  const result = schema['~standard'].validate(value);
  return isPromise(result)
    ? result.then((settled) => unwrapSchemaResult(settled, which))
    : unwrapSchemaResult(result, which);
}

function unwrapSchemaResult(result: SchemaResult, which: 'input' | 'output'): unknown {
  if (result.issues === undefined) return result.value;
  const issues = result.issues.slice(0, ISSUES_MAX).map(({ message, path }) => ({
    message,
    path: (path ?? []).map((part) => String(typeof part === 'object' ? part.key : part)).join('.'),
  }));
  const first = issues[0];
  throw RpcError.of(
    which === 'input' ? 'INPUT_INVALID' : 'OUTPUT_INVALID',
    `the ${which} does not match its schema: ${first === undefined ? '' : `${first.path === '' ? '' : `${first.path}: `}${first.message}`}`,
    { details: { issues } },
  );
}

type MethodSchema = NonNullable<AnyMethod['input']>;
type SchemaResult = Awaited<ReturnType<MethodSchema['~standard']['validate']>>;

const ISSUES_MAX = 16;

function missing(name: string): UntypedHandler {
  return (_input: unknown, _context: CallContext) => {
    throw RpcError.of('METHOD_UNKNOWN', `method ${name} has no handler`);
  };
}
