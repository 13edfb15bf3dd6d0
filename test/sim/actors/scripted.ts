import { expect } from 'chai';
import {
  type Actor,
  type ActorOptions,
  defineActor,
  implementActor,
  type StreamingActor,
} from '../../../src/actors/index.js';
import { describeThrown, type Logger, RpcError, silentLogger } from '../../../src/base/index.js';
import { type CallContext, type Implementation, serverStream, unary } from '../../../src/rpc/index.js';
import type { Worker } from '../../../src/worker/index.js';
import { ActorCluster } from './actor-cluster.js';

const METHODS = {
  run: unary<{ script: number }, unknown>(),
  peek: unary<{ script: number }, unknown>(),
  get: unary<void, unknown>(),
  stream: serverStream<number, unknown>(),
};
export const Scripted = defineActor('scripted', METHODS);

export type Script<State> = (actor: Actor<State>, context: CallContext) => unknown;
type StreamScript<State> = (actor: StreamingActor<State>, context: CallContext) => AsyncIterable<unknown>;
export type ScriptedOptions<State> = Omit<ActorOptions<typeof METHODS, State>, 'handlers'>;

/** A cluster whose actors run the handler that a test passes with each call. */
export class ScriptedCluster<State> extends ActorCluster {
  workers: Worker[] = [];
  override logger: Logger = {
    ...silentLogger,
    warn: (fields: unknown, message?: string) => void this.warnings.push({ fields, message }),
    error: (fields: { err?: Error }) => void this.errors.push(describeThrown(fields.err)),
  };
  readonly errors: string[] = [];
  private readonly warnings: { fields: unknown; message: string | undefined }[] = [];
  private readonly scripts: unknown[] = [];

  async start(workers: number, options: ScriptedOptions<State>, others: Implementation[] = []): Promise<this> {
    const actors = this.actors(options);
    await this.begin(1, [actors]);
    this.workers = Array.from({ length: workers }, (_, index) => this.worker(`w${index + 1}`, [actors, ...others]));
    await this.pass(500);
    return this;
  }

  /** @param extra further methods, which return the state */
  actors(options: ScriptedOptions<State>, ...extra: string[]): Implementation {
    const get = ({ state }: Actor<State>) => state;
    const run = (actor: Actor<State>, { script }: { script: number }, context: CallContext) =>
      (this.scripts[script] as Script<State>)(actor, context);
    const each = (value: unknown): object => Object.fromEntries(extra.map((name) => [name, value]));
    return implementActor(defineActor('scripted', { ...METHODS, ...each(unary()) }), {
      ...options,
      handlers: {
        ...each(get),
        get,
        run,
        peek: run,
        stream: (actor, script, context) => (this.scripts[script] as StreamScript<State>)(actor, context),
      },
    });
  }

  /** The input of `run` or `peek` for a script. */
  input(script: Script<State>): { script: number } {
    return { script: this.scripts.push(script) - 1 };
  }

  call(key: string, script: Script<State>, timeoutMs = 30_000): Promise<unknown> {
    return Scripted.at(this.operator, key).run(this.input(script), { timeoutMs });
  }

  open(key: string, script: StreamScript<State>, timeoutMs?: number): AsyncIterable<unknown> {
    return Scripted.at(this.operator, key).stream(this.scripts.push(script) - 1, { timeoutMs });
  }

  async read(key: string, script: StreamScript<State>, into: unknown[] = []): Promise<unknown[]> {
    for await (const message of this.open(key, script)) into.push(message);
    return into;
  }

  stateOf(key: string, timeoutMs = 30_000): Promise<unknown> {
    return this.run(Scripted.at(this.operator, key).get(undefined, { timeoutMs }));
  }

  /** The fields of each warning whose message contains `text`. */
  warningsWith(text: string): unknown[] {
    return this.warnings.filter(({ message }) => message?.includes(text)).map(({ fields }) => fields);
  }

  failure(promise: Promise<unknown>): Promise<RpcError> {
    return this.run(promise.then((value) => expect.fail(`resolved with ${value}`), RpcError.from));
  }
}
