/** Plants a secret in the errors that no handler throws deliberately, and looks for it in the replies of the gateway. */
import * as v from 'valibot';
import { RpcError } from '../../../src/base/index.js';
import {
  type CallContext,
  clientStream,
  defineService,
  type Implementation,
  implement,
  unary,
} from '../../../src/rpc/index.js';
import type { Call, Run } from './history.js';
import { ACCIDENT_NAMES, type Accident, type Script } from './program.js';

export const NO_SECRET_IN_REPLIES = {
  name: 'no gateway reply contains an internal error',
  covers: (call: Call): boolean => accidentsBehindGateway(call).length > 0,
  check({ httpReply }: Call): string | undefined {
    const leak = httpReply.find((part) => part.includes(SECRET));
    return leak === undefined ? undefined : `the gateway replied ${leak}`;
  },
};

/** Adds variants of two scripts in which an accident reaches the gateway. By chance alone, many programs would have none. */
export function withAccidents(scripts: readonly Script[]): Script[] {
  const servable = scripts.filter(({ method }) => method.kind !== 'bidiStream').slice(0, 2);
  return [...scripts, ...servable.map((script) => ({ ...endingInAccident(script), prefersGateway: true }))];
}

function endingInAccident(script: Script): Script {
  const nested = script.nested.slice(0, 1).map(endingInAccident);
  return { ...script, inputs: script.inputs.map(Math.abs), nested, catches: false, ending: 'throws' };
}

/** Fails a handler with an error that contains the secret. */
export async function failByAccident(run: Run, client: Client): Promise<void> {
  const name = ACCIDENT_NAMES[run.call.id % ACCIDENT_NAMES.length] as Accident;
  try {
    await ACCIDENTS[name](client);
  } catch (error) {
    // A fault may have failed the operation first.
    const { message, reason } = RpcError.from(error);
    // The worker of an invalid output withholds the secret itself.
    if (message.includes(SECRET) || reason === 'OUTPUT_INVALID') run.accident = name;
    throw error;
  }
}

/** The accidents whose errors the handlers have passed on to the gateway. */
export function accidentsBehindGateway(call: Call): Accident[] {
  return call.isThroughGateway && call.error !== undefined ? accidentsOf(call) : [];
}

function accidentsOf({ runs }: Call): Accident[] {
  return runs.flatMap(({ accident, outcome, nested }) => {
    if (accident !== undefined) return [accident];
    return outcome === 'passed on' ? nested.slice(-1).flatMap(accidentsOf) : [];
  });
}

/** The service that accidents call. Every worker has it. */
export function implementVault(): Implementation {
  return implement(Vault, {
    open: () => SECRET as never,
    async fill(inputs) {
      for await (const _ of inputs);
    },
  });
}

export const VAULT_PERMISSION = 'call:vault.*';

const SECRET = 'hunter2';
const Vault = defineService('vault', {
  open: unary({ input: v.number(), output: v.number() }),
  fill: clientStream<number, void>(),
});
const Unserved = defineService(SECRET, { open: unary<number, number>() });
/** Short, so that an accident blocks no other call for long. */
const OPTIONS = { timeoutMs: 200 };

const ACCIDENTS: Record<Accident, (client: Client) => Promise<unknown>> = {
  exception: () => Promise.reject(new Error(`the password ${SECRET} is wrong`)),
  'failed upload': (client) => client.service(Vault).fill(missingFile(), OPTIONS),
  'invalid input': (client) => client.service(Vault).open(SECRET as never, OPTIONS),
  'invalid output': (client) => client.service(Vault).open(1, OPTIONS),
  'no worker': (client) => client.service(Unserved).open(1, OPTIONS),
};

async function* missingFile(): AsyncGenerator<number> {
  yield 1;
  throw new Error(`ENOENT: no such file or directory, open '/${SECRET}'`);
}

type Client = CallContext['client'];
