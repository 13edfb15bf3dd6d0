/** Handlers of every kind. Each runs a program for as long as it is active, so that a test can see that from any thread. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync } from 'node:fs';
import { RpcError } from '../../../src/base/index.js';
import {
  batched,
  bidiStream,
  type CallContext,
  clientStream,
  defineService,
  implement,
  serverStream,
  unary,
} from '../../../src/rpc/index.js';
import { QUIET_SOURCES, type SourceForm } from './sources.js';

/** What a handler does, from the header `plan`. */
export interface Plan {
  /** `leave` ends the call without reading the rest of its input. */
  readonly action: 'succeed' | 'fail' | 'leave' | 'wait';
  /** The form of the stream that it returns while it waits. */
  readonly output: SourceForm;
  /** Receives a line with the id of each program. */
  readonly pidFile: string;
}

function begin({ headers }: CallContext) {
  const plan: Plan = JSON.parse(headers.plan!);
  const program = spawn('sleep', ['600'], { stdio: 'ignore' });
  appendFileSync(plan.pidFile, `${program.pid}\n`);
  return { ...plan, end: () => void program.kill() };
}

export async function reply(context: CallContext, inputs?: AsyncIterable<unknown>): Promise<string> {
  const { action, end } = begin(context);
  try {
    if (action === 'leave') throw new RpcError('ABORTED', 'the handler leaves');
    for await (const _ of inputs ?? []) if (action !== 'wait') break;
    if (action === 'fail') throw new Error('the handler fails');
    if (action === 'wait' && !context.signal.aborted) await once(context.signal, 'abort');
    context.signal.throwIfAborted();
    return 'done';
  } finally {
    end();
  }
}

async function* generate(context: CallContext, inputs?: AsyncIterable<unknown>) {
  yield await reply(context, inputs);
}

/** While it waits, it ignores its signal: only closing its stream ends it. */
export function feed(context: CallContext): AsyncIterable<unknown> {
  if (JSON.parse(context.headers.plan!).action !== 'wait') return generate(context);
  const { output, end } = begin(context);
  return QUIET_SOURCES[output](end).messages;
}

export function serviceNamed(name: string) {
  return defineService(name, {
    unary: unary<void, string>(),
    batch: batched<void, string>({ sizeMax: 4 }),
    serverStream: serverStream<void, unknown>(),
    clientStream: clientStream<unknown, string>(),
    bidiStream: bidiStream<unknown, unknown>(),
  });
}

export const [main, threads, processes] = ['main', 'threads', 'processes'].map((name) =>
  implement(serviceNamed(name), {
    unary: (_, context) => reply(context),
    batch: (_, { calls }) => Promise.all(calls.map((call) => reply(call))),
    serverStream: (_, context) => feed(context),
    clientStream: (inputs, context) => reply(context, inputs),
    bidiStream: (inputs, context) => generate(context, inputs),
  }),
);
