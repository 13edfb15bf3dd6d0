import type { Clock, RpcError } from '../../../src/base/index.js';
import type { ClusterClient } from '../../../src/client/index.js';
import type { FetchHandler } from '../../../src/http/index.js';
import { reopenable, type Service, withoutInputConsumed } from '../../../src/rpc/index.js';
import type { Machine } from '../whole/machine.js';
import type { World } from '../whole/world.js';
import { define } from './definitions.js';
import type { Episode } from './episodes.js';
import { fetchReplies } from './gateway.js';
import type { Call, History, Run } from './history.js';
import { fullName, hasReplyStream, isActor, isUpload, type Program, type Script, timeoutMsOf } from './program.js';
import type { Revocation } from './revocation.js';

/** A tenant or a running handler. */
export interface Origin {
  readonly machine: Machine;
  readonly client: Pick<ClusterClient, 'service'>;
  readonly episode: Episode;
  readonly gateway?: FetchHandler | undefined;
  readonly handler?: { readonly run: Run; readonly signal: AbortSignal };
}

/** Tells a handler which call it serves, before it has read any input. */
export const CALL_HEADER = 'call';

/** A program that runs in a world: it makes the calls of its scripts, and records them. */
export class Application {
  readonly world: World;
  readonly history: History;
  readonly definitions: ReadonlyMap<string, Service>;
  /** The tenants make calls only while this is set. */
  episode: Episode | undefined;
  /** Set from the request for a revocation until the request to undo it. */
  revocation: Revocation | undefined;
  private readonly inFlight = new Map<Call, () => boolean>();

  constructor(world: World, program: Program) {
    this.world = world;
    this.history = { program, calls: [], outages: [] };
    this.definitions = new Map(program.services.map((service) => [service.name, define(service)]));
  }

  /** Whether each call has a result, or has lost its caller. */
  get isIdle(): boolean {
    for (const hasCaller of this.inFlight.values()) if (hasCaller()) return false;
    return true;
  }

  /** Makes a call and reads all its replies. Rejects with the very error of the call. */
  async call(script: Script, origin: Origin): Promise<void> {
    const gateway = script.prefersGateway ? origin.gateway : undefined;
    const call = this.begin(script, origin, gateway !== undefined);
    const headers = { [CALL_HEADER]: String(call.id) };
    const input = inputOf(call, origin.machine.process);
    try {
      const replies =
        gateway === undefined
          ? await this.send(script, input, headers, origin)
          : fetchReplies(gateway, script, input, headers, call.httpReply);
      for await (const reply of replies) call.replies.push(reply);
    } catch (error) {
      call.error = withoutInputConsumed(error) as RpcError;
      throw error;
    } finally {
      call.endedMs = this.world.nowMs;
      call.isAbandoned = origin.handler?.signal.aborted === true;
      this.inFlight.delete(call);
    }
  }

  private begin(script: Script, { machine, episode, handler }: Origin, isThroughGateway: boolean): Call {
    const { world, history } = this;
    const call: Call = {
      id: history.calls.length,
      script,
      caller: machine,
      parent: handler?.run,
      isThroughGateway,
      episode,
      startedMs: world.nowMs,
      barred: this.revocation?.barredFor(machine),
      runs: [],
      openedInputs: [],
      replies: [],
      httpReply: [],
    };
    history.calls.push(call);
    handler?.run.nested.push(call);
    const { lives } = machine;
    this.inFlight.set(call, () => machine.isUp && machine.lives === lives);
    const what = `the call ${call.id} (${fullName(script.method)})`;
    world.expectEnd(machine, timeoutMsOf(script), what, () => call.endedMs !== undefined);
    return call;
  }

  private async send(script: Script, input: unknown, headers: object, { client }: Origin): Promise<Messages> {
    const { method } = script;
    const service = client.service(this.definitions.get(method.service) as Service) as Record<string, Stub>;
    const options = { headers, timeoutMs: timeoutMsOf(script), waitForReady: script.waitsForReady };
    const result = (service[method.name] as Stub)(input, options);
    return hasReplyStream(method) ? (result as Messages) : [await result];
  }
}

export function sleep(clock: Clock, ms: number): Promise<void> {
  return new Promise((resolve) => void clock.setTimer(ms, resolve));
}

function inputOf(call: Call, clock: Clock): unknown {
  const { method, key, inputs } = call.script;
  if (method.hasRequest) return { request: call.id, messages: messagesOf(call, clock) };
  if (isUpload(method)) return messagesOf(call, clock);
  return isActor(method) ? { key, input: inputs[0] } : inputs[0];
}

function messagesOf(call: Call, clock: Clock): Messages {
  const { method, inputs, pauseMs } = call.script;
  if (method.isReopenable && !call.isThroughGateway) return reopenable(() => openInput(call, clock));
  return pauseMs === 0 ? inputs : paced(inputs, pauseMs, clock);
}

/** Like a file, it is open until it has been read to its end or closed. */
function openInput({ script, openedInputs }: Call, clock: Clock): AsyncIterableIterator<Row> {
  const state = { isClosed: false };
  openedInputs.push(state);
  const messages = paced(script.inputs, script.pauseMs, clock);
  return {
    async next() {
      const result = await messages.next();
      if (result.done === true) state.isClosed = true;
      return result.done === true ? result : { value: new Row(result.value) };
    },
    async return() {
      state.isClosed = true;
      await messages.return(undefined);
      return { done: true, value: undefined };
    },
    [Symbol.asyncIterator]() {
      return this;
    },
  };
}

/** A call reads plain data ahead, which would take so short an input to its end, and hide that nothing has closed it. */
class Row {
  private readonly value: number;

  constructor(value: number) {
    this.value = value;
  }

  toJSON(): number {
    return this.value;
  }
}

export async function* paced(messages: readonly number[], pauseMs: number, clock: Clock): AsyncGenerator<number> {
  for (const message of messages) {
    yield message;
    await sleep(clock, pauseMs);
  }
}

export type Messages = AsyncIterable<unknown> | Iterable<unknown>;
type Stub = (input: unknown, options: object) => unknown;
