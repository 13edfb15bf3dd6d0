import type { Prng } from '../../../../src/base/index.js';
import type { ClusterClient, RpcError } from '../../../../src/index.js';
import { OverloadWitness } from '../../../support/overload-witness.js';
import type { PatientClock } from '../patient-clock.js';
import { countExecutions } from './executions.js';
import type { Failures } from './failures.js';
import { Calls } from './services.js';

/** A call that has ended. */
export interface EndedCall {
  readonly id: number;
  readonly method: 'read' | 'write' | 'count';
  readonly startedMs: number;
  readonly timeoutMs: number;
  /** A stream that has delivered a message is not retried at another worker. */
  readonly mayBeRepeated?: boolean;
  readonly error?: RpcError;
  /** The time that a failed call had left. */
  readonly leftMs?: number;
  /** Whether other calls showed an overload when this one failed. */
  readonly sawOverload?: boolean;
  /** The worker instances that the client listed as active both when the call began and when it failed. */
  readonly activeInstances?: readonly string[];
  /** The worker instances that the client had listed at any time before the call. */
  readonly knownInstances?: readonly string[];
}

/** Calls of several clients to the workers. */
export class CallUse {
  begun = 0;
  succeeded = 0;
  pendingCount = 0;
  private ended: EndedCall[] = [];
  private readonly known = new Map<ClusterClient, readonly string[]>();
  private readonly witness = new OverloadWitness();
  private readonly clock: PatientClock;
  private readonly failures: Failures;
  private readonly onFailed: (call: EndedCall) => void;

  constructor(clock: PatientClock, failures: Failures, onFailed: (call: EndedCall) => void) {
    this.clock = clock;
    this.failures = failures;
    this.onFailed = onFailed;
  }

  /** Makes one random call. It never rejects. */
  async use(client: ClusterClient, random: Prng): Promise<void> {
    this.begun += 1;
    const work = { id: this.begun, workMs: random.float() ** 4 * 300, padding: random.chance(0.05) ? LARGE : SMALL };
    const method = (['read', 'read', 'write', 'count'] as const)[random.int(4)] ?? 'read';
    const timeoutMs = random.chance(0.2) ? PATIENT_MS : 200 + random.float() ** 2 * 8_000;
    const call = { id: work.id, method, startedMs: this.clock.nowMs, timeoutMs };
    const calls = client.service(Calls);
    const numbers: number[] = [];
    const endMs = performance.now() + timeoutMs;
    const activeAtStart = activeInstances(client);
    const knownInstances = [...new Set([...(this.known.get(client) ?? []), ...activeAtStart])];
    this.known.set(client, knownInstances);
    const witnessed = this.witness.begin(timeoutMs, work.workMs);
    this.pendingCount += 1;
    try {
      if (method !== 'count') await calls[method](work, { timeoutMs });
      else {
        for await (const { number } of calls.count(work, { timeoutMs })) numbers.push(number);
        if (numbers.join() !== '1,2,3,4,5')
          throw new Error(`the stream ${work.id} brought ${numbers.join()} and ended`);
      }
      this.succeeded += 1;
      this.ended.push(call);
    } catch (thrown) {
      const failed = {
        ...call,
        mayBeRepeated: method !== 'write' && numbers.length === 0,
        error: this.failures.add(thrown),
        knownInstances,
        leftMs: endMs - performance.now(),
        sawOverload: this.witness.sawOverload(witnessed),
        activeInstances: activeInstances(client).filter((instance) => activeAtStart.includes(instance)),
      };
      this.ended.push(failed);
      this.onFailed(failed);
    } finally {
      this.witness.end(witnessed);
      this.pendingCount -= 1;
    }
  }

  /**
   * Compares the calls that ended since the last check with the executions that the workers recorded in their files.
   * Returns the violations.
   */
  check(executedFiles: readonly string[]): string | undefined {
    const executed = countExecutions(executedFiles);
    for (const { id, method, error } of this.ended) {
      const times = executed.get(`call ${id}`) ?? 0;
      const said = error === undefined ? 'it succeeded' : `${error.reason}: ${error.message}`;
      if (times > 0 && error?.maybeExecuted === false) {
        return `the call ${id} (${method}) was executed, but its error says that it was not: ${said}`;
      }
      if (method === 'write' && times > 1) return `the call ${id} must not be repeated and ran ${times} times; ${said}`;
      if (times === 0 && error === undefined) return `the call ${id} (${method}) succeeded without being executed`;
    }
    // A call that has not been executed yet may still be. Late executions are checked at the end of the next round.
    this.ended = this.ended.filter(({ error }) => error?.maybeExecuted === false);
    return undefined;
  }
}

function activeInstances(client: ClusterClient): string[] {
  return client.workers().flatMap(({ instance, state }) => (state === 'active' ? [instance] : []));
}

const SMALL = new Uint8Array(0);
/** Too large for a lane, so it gets its own stream. */
const LARGE = new Uint8Array(100_000);

/** With this timeout, a call succeeds even if its first worker goes silent. */
export const PATIENT_MS = 20_000;
