import { once } from 'node:events';
import { expect } from 'chai';
import { pino } from 'pino';
import { Cluster, defineService, implement, serverStream, silentLogger, unary } from '../../../src/index.js';
import { errorOf, until } from './support.js';

describe('a handler that fails, in a program without a logger', () => {
  const Shop = defineService('shop', { buy: unary<{ item: string }, string>() });
  const shop = implement(Shop, {
    buy: async ({ item }) => {
      throw new TypeError(`no row for ${item}`);
    },
  });

  it('writes its error and stack to standard error', async () => {
    const { FLOTILLA_LOG } = process.env;
    const { write } = process.stderr;
    let written = '';
    delete process.env.FLOTILLA_LOG;
    process.stderr.write = (text) => {
      written += String(text);
      return true;
    };
    try {
      await using cluster = await Cluster.local({ workers: 1, services: [shop] });
      const client = await cluster.client();
      expect((await errorOf(client.service(Shop).buy({ item: 'rope' }))).reason).to.equal('HANDLER_FAILED');
    } finally {
      process.stderr.write = write;
      process.env.FLOTILLA_LOG = FLOTILLA_LOG;
    }
    expect(written).to.match(
      / error flotilla worker w1: handler failed \(method=shop\.buy, caller=client:[\w-]+, failureId=\w+\)\n/,
    );
    expect(written).to.match(/^ {2}TypeError: no row for rope\n +at .*failed-handler\.test/m);
  });
});

describe("an exception that makes the application's logger throw", () => {
  it('fails only its call, and is logged under its id', async () => {
    const circular = new AggregateError([], 'circular');
    circular.errors.push(circular);
    const errors = [Object.freeze(new Error('frozen')), circular];
    const Shop = defineService('shop', { buy: unary<number, void>() });
    const shop = implement(Shop, {
      buy(index) {
        throw errors[index];
      },
    });
    const lines: string[] = [];
    const logger = pino({ level: 'error' }, { write: (line: string) => void lines.push(line) });
    await using cluster = await Cluster.local({ workers: 1, services: [shop], logger });
    const client = await cluster.client();
    for (const [index, { message }] of errors.entries()) {
      const { reason, failureId } = await errorOf(client.service(Shop).buy(index));
      expect(reason).to.equal('HANDLER_FAILED');
      expect(lines.find((line) => line.includes(`"${failureId}"`))).to.include(`"message":"${message}"`);
    }
  });
});

describe('a stream handler that throws because its call was cancelled', () => {
  it('is not logged as failed', async () => {
    const Feed = defineService('feed', { follow: serverStream<null, number>() });
    let isWaiting = false;
    const feed = implement(Feed, {
      async *follow(_, { signal }) {
        yield 1;
        isWaiting = true;
        await once(signal, 'abort');
        throw new Error('aborted');
      },
    });
    const errors: string[] = [];
    const logger = { ...silentLogger, error: (_: object, message: string) => void errors.push(message) };
    await using cluster = await Cluster.local({ workers: 1, services: [feed], logger });
    for await (const _ of (await cluster.client()).service(Feed).follow(null)) {
      await until(() => isWaiting);
      break;
    }
    await until(() => cluster.workers[0]?.stats().inFlight === 0);
    expect(errors).not.to.include('handler failed');
  });
});
