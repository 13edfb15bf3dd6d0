import { type Actor, implementActor, type StreamingActor } from '../../../src/actors/index.js';
import { RpcError } from '../../../src/base/index.js';
import { type BatchContext, type CallContext, type Implementation, implement } from '../../../src/rpc/index.js';
import { hasRequest, messagesOf } from '../../../src/rpc/stream-input.js';
import type { Machine } from '../whole/machine.js';
import { type Application, CALL_HEADER, type Messages, paced, sleep } from './application.js';
import type { Call, Run } from './history.js';
import { type MethodPlan, REPLIES, type ServicePlan } from './program.js';
import { failByAccident } from './secrets.js';

/** The keys that handlers write. */
export const WRITTEN_PREFIX = 'written/';

/** The handlers of one worker. Each records its start, and then follows the script of its call. */
export class Handlers {
  private readonly application: Application;
  private readonly machine: Machine;

  constructor(application: Application, machine: Machine) {
    this.application = application;
    this.machine = machine;
  }

  implement({ name, isActor, methods }: ServicePlan): Implementation {
    const service = this.application.definitions.get(name) as never;
    const handlers = Object.fromEntries(methods.map((method) => [method.name, this.handlerOf(method)])) as never;
    return isActor ? implementActor(service, { state: () => 0, handlers }) : implement(service, handlers);
  }

  private handlerOf({ kind, failsTogether }: MethodPlan): unknown {
    switch (kind) {
      case 'unary':
        return (input: number, context: CallContext) => this.reply(this.start(context), [input], context);
      case 'clientStream':
        return (inputs: Messages, context: CallContext) => this.reply(this.start(context), inputs, context);
      case 'serverStream':
        return (input: number, context: CallContext) => this.stream(this.start(context), [input], context);
      case 'bidiStream':
        return (inputs: Messages, context: CallContext) => this.stream(this.start(context), inputs, context);
      case 'batched':
        return (inputs: number[], context: BatchContext) => this.batch(inputs, context, failsTogether);
      case 'actor':
        return (actor: Actor<number>, input: number, context: CallContext) =>
          this.reply(this.start(context), [input], context, () => actor.save(actor.state + 1));
      case 'actorStream':
        return (actor: StreamingActor<number>, input: number, context: CallContext) =>
          this.stream(this.start(context), [input], context, () => actor.update((count) => count + 1));
    }
  }

  private start({ headers }: CallContext): Run {
    const { world, history, revocation } = this.application;
    const call = history.calls[Number(headers[CALL_HEADER])] as Call;
    const run: Run = {
      call,
      worker: this.machine,
      startedMs: world.nowMs,
      inputs: [],
      nested: [],
      breach: revocation?.breachBy(call, this.machine),
      outcome: 'unfinished',
    };
    call.runs.push(run);
    return run;
  }

  private async reply(run: Run, inputs: Messages, context: Context, write?: Write): Promise<number> {
    await this.work(run, inputs, context, write);
    await end(run, context);
    return run.call.id;
  }

  private async *stream(run: Run, inputs: Messages, context: Context, write?: Write): AsyncGenerator<number> {
    await this.work(run, inputs, context, write);
    // A handler that has replied cannot claim that it has not run.
    if (!willReject(run)) yield* paced(REPLIES, run.call.script.pauseMs, this.machine.process);
    await end(run, context);
  }

  private async batch(inputs: number[], { calls, client }: BatchContext, failsTogether: boolean): Promise<unknown[]> {
    const runs = calls.map((context) => this.start(context));
    const replies = calls.map(({ signal }, at) => this.reply(runs[at] as Run, [inputs[at]], { client, signal }));
    if (!failsTogether) return replies;
    const failedAt = (await Promise.allSettled(replies)).findIndex(({ status }) => status === 'rejected');
    if (failedAt >= 0) {
      const outcome = runs[failedAt]?.outcome === 'rejected' ? 'rejected' : 'threw';
      for (const run of runs) run.outcome = outcome;
    }
    return failedAt < 0 ? replies : [await replies[failedAt]];
  }

  private async work(run: Run, inputs: Messages, { client, signal }: Context, write?: Write): Promise<void> {
    const { machine, application } = this;
    const { script, episode } = run.call;
    if (hasRequest(inputs)) run.request = inputs.request;
    for await (const input of messagesOf(inputs)) run.inputs.push(input);
    await sleep(machine.process, script.workMs);
    if (script.writes) await (write?.() ?? client.metadata.put(`${WRITTEN_PREFIX}${script.key}`, 'written'));
    for (const nested of script.nested) {
      try {
        await application.call(nested, { machine, client, episode, handler: { run, signal } });
      } catch (error) {
        if (script.catches) continue;
        if (!signal.aborted) run.outcome = 'passed on';
        throw error;
      }
    }
  }
}

/** The message of a handler's deliberate rejection. */
export function rejectionOf({ id }: Call): string {
  return `the call ${id} is rejected`;
}

async function end(run: Run, { client, signal }: Context): Promise<void> {
  const { ending, isRetryable: retryable } = run.call.script;
  if (ending === 'hangs' && !signal.aborted) await new Promise((resolve) => signal.addEventListener('abort', resolve));
  signal.throwIfAborted();
  if (willReject(run)) {
    run.outcome = 'rejected';
    throw new RpcError('UNAVAILABLE', rejectionOf(run.call), { retryable, maybeExecuted: false });
  }
  run.outcome = ending === 'throws' || ending === 'fails' ? 'threw' : 'returned';
  if (ending === 'throws') await failByAccident(run, client);
  if (ending === 'fails') throw new RpcError('UNAVAILABLE', 'the handler has failed', { retryable });
}

function willReject(run: Run): boolean {
  const { script, runs } = run.call;
  return script.ending === 'rejects' || (script.ending === 'rejectsOnce' && runs[0] === run);
}

type Context = Pick<CallContext, 'client' | 'signal'>;
type Write = () => Promise<unknown>;
