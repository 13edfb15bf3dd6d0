import { expect } from 'chai';
import { defineActor, implementActor } from '../../../src/actors/index.js';
import {
  batched,
  bidiStream,
  Cluster,
  clientStream,
  defineService,
  implement,
  serverStream,
  silentLogger,
  unary,
} from '../../../src/index.js';

describe('a worker with unknown method options', () => {
  it('warns of likely misspellings, and serves the methods', async () => {
    const Text = defineService('text', {
      one: unary({ idempotant: true } as object),
      many: batched({ sizeMax: 2, ...({ wait: 5 } as object) }),
      down: serverStream({ resumes: String } as object),
      up: clientStream({ concurency: 1 } as object),
      both: bidiStream({ compressable: false } as object),
      custom: unary({ idempotent: true, description: '', roles: [], result: '' } as object),
    });
    const Counter = defineActor('counter', { get: unary({ Idempotent: true } as object) });
    const echo = <Input>(input: Input): Input => input;
    const services = [
      implement(Text, { one: echo, many: echo, down: () => [], up: echo, both: echo, custom: echo }),
      implementActor(Counter, { state: () => 0, handlers: { get: () => 0 } }),
    ];
    const warnings: string[] = [];
    const logger = { ...silentLogger, warn: (_: object, message: string) => void warnings.push(message) };
    await using cluster = await Cluster.local({ workers: 1, services, logger });
    expect(warnings.filter((message) => message.includes('did you mean'))).to.have.members([
      'option "idempotant" of text.one is ignored; did you mean idempotent?',
      'option "wait" of text.many is ignored; did you mean waitMs?',
      'option "resumes" of text.down is ignored; did you mean resume?',
      'option "concurency" of text.up is ignored; did you mean concurrency?',
      'option "compressable" of text.both is ignored; did you mean compressible?',
      'option "Idempotent" of counter.get is ignored; did you mean idempotent?',
    ]);
    expect(await (await cluster.client()).service(Text).one(1, { waitForReady: true })).to.equal(1);
  });
});
