import { expect } from 'chai';
import { silentLogger } from '../../../src/base/index.js';
import { Cluster, defineService, implement, unary } from '../../../src/index.js';
import type { CallContext, Headers, ServerInterceptor } from '../../../src/rpc/index.js';

const Work = defineService('work', { run: unary<void, void>() });

describe('a context that an interceptor derives with Object.create', () => {
  it('shares the signal, the values and the reply headers of its call', async () => {
    const contexts: CallContext[] = [];
    const signals: AbortSignal[] = [];
    const derive: ServerInterceptor = (next) => (input, context) => {
      contexts.push(context);
      return next(input, Object.create(context));
    };
    const run = (_input: unknown, context: CallContext) => {
      signals.push(context.signal, contexts[0]!.signal);
      context.setHeader('answer', '42');
      context.values.set('rows', 3);
    };
    await using cluster = await Cluster.local({ workers: 0, services: [], logger: silentLogger });
    await cluster.addWorker({ services: [implement(Work, { run })], interceptors: [derive] });
    const received: Headers[] = [];
    await (await cluster.client()).service(Work).run(undefined, { onHeaders: (headers) => received.push(headers) });
    expect([signals[0] === signals[1], received[0]?.answer]).to.deep.equal([true, '42']);
    expect(contexts[0]?.values.get('rows')).to.equal(3);
  });
});
