import { expect } from 'chai';
import * as v from 'valibot';
import { RpcError } from '../../../src/base/index.js';
import { clientStream, defineService, implement, serverStream, serviceClient, unary } from '../../../src/rpc/index.js';
import { busyError } from '../../support/nested-failures.js';
import { collect, failureOf, MemoryWorld } from './world.js';

const Steps = defineService('steps', {
  busy: unary<null, null>(),
  busyStream: serverStream<null, null>(),
  nested: unary<'call' | 'stream' | 'input', unknown>(),
  upload: clientStream({ input: v.string() }),
  replies: serverStream<'text' | 'header', string>(),
});

function throwBusy(): never {
  throw busyError();
}

describe('an error after a handler has started', () => {
  let world: MemoryWorld;
  let runs = 0;
  let uploading: PromiseWithResolvers<void>;

  beforeEach(() => {
    world = new MemoryWorld();
    runs = 0;
    uploading = Promise.withResolvers();
    const own = serviceClient(Steps, world.channel());
    const steps = implement(Steps, {
      busy: throwBusy,
      busyStream: throwBusy,
      nested(what) {
        runs += 1;
        if (what === 'stream') return collect(own.busyStream(null));
        return own.busy(what === 'call' ? null : (Symbol() as never));
      },
      upload(messages) {
        runs += 1;
        uploading.resolve();
        return collect(messages);
      },
      *replies(what, context) {
        runs += 1;
        context.setHeader('note', what === 'text' ? 'x' : 'x'.repeat(100_000));
        if (what === 'text') yield 'reply';
      },
    });
    world.serve(steps, { limits: { messageBytesMax: 100_000 } });
  });
  afterEach(() => world.close());

  const client = () => serviceClient(Steps, world.channel());
  async function* failingInput(): AsyncGenerator<string> {
    yield 'a';
    await uploading.promise;
    throw busyError();
  }
  const CASES: Record<string, [RpcError['reason'], () => Promise<unknown>]> = {
    'a call through the handler’s own channel': ['APPLICATION', () => client().nested('call')],
    'a stream through the handler’s own channel': ['APPLICATION', () => client().nested('stream')],
    'an input that the handler’s own channel cannot send': ['HANDLER_FAILED', () => client().nested('input')],
    'a later message that fails the schema': ['INPUT_INVALID', () => client().upload(['a', 1 as never])],
    'a later message that is too large': ['MESSAGE_TOO_LARGE', () => client().upload(['a', 'x'.repeat(200_000)])],
    'an input that fails': ['INPUT_CONSUMED', () => client().upload(failingInput())],
    'reply headers that cannot be sent': ['HANDLER_FAILED', () => collect(client().replies('header'))],
    'a reply that the client cannot read': [
      'APPLICATION',
      () => collect(client().replies('text', { onHeaders: throwBusy })),
    ],
  };

  for (const [name, [reason, call]] of Object.entries(CASES)) {
    it(`has maybeExecuted: ${name}`, async () => {
      const error = RpcError.from(await world.run(failureOf(call())));
      expect(error).to.include({ reason, maybeExecuted: true });
      await world.pass(1_000);
      expect(runs).to.equal(1);
    });
  }
});
