import { expect } from 'chai';
import { createClient } from '../../../src/http/browser/index.js';
import { createGateway } from '../../../src/http/index.js';
import {
  type ClientInterceptor,
  Cluster,
  type ClusterClient,
  inProcesses,
  inThreads,
  isDeclaredError,
  type RpcError,
  silentLogger,
} from '../../../src/index.js';
import { serviceClient } from '../../../src/rpc/index.js';
import { errorOf } from '../../unit/client/fake-cluster.js';
import { onBothTransports } from '../rpc/world.js';
import { convert, expectedOutcomes, NOWHERE, outcomesOf, Relay, Rows, relay, rows } from './consumed-input.js';

const MODULE = new URL('./consumed-input.js', import.meta.url);

describe('a call that has consumed its input', () => {
  let cluster: Cluster;
  let client: ClusterClient;

  before(async () => {
    cluster = await Cluster.local({ workers: 1, services: [rows], logger: silentLogger });
    client = await cluster.client();
  });
  after(() => cluster.close());

  it('is not retryable if it has found no worker', async () => {
    expect(await outcomesOf(client.service(Rows), NOWHERE)).to.deep.equal(expectedOutcomes('NO_WORKER', false));
  });

  it('is not retryable if its handler asks for a retry', async () => {
    expect(await outcomesOf(client.service(Rows))).to.deep.equal(expectedOutcomes('APPLICATION', true));
  });

  it('keeps the details and the message, and names the remedy', async () => {
    const error = await errorOf(client.service(Rows).count(convert(['busy'])));
    expect(error.details).to.deep.equal({ row: 'busy' });
    expect(error.message).to.match(/^busy; .*reopenable/);
  });

  it('has an error that is still recognised as declared', async () => {
    const error = await errorOf(client.service(Rows).count(convert(['busy'])));
    expect([error.reason, isDeclaredError(Rows.methods.count, error)]).to.deep.equal(['INPUT_CONSUMED', true]);
  });

  it('is retryable through a gateway only if the browser can send its input again', async () => {
    const serve = createGateway(client, { services: [Rows], logger: silentLogger });
    const browser = createClient({ url: 'http://localhost', fetch: (url, init) => serve(new Request(url, init)) });
    const { count } = browser.service(Rows);
    const original = { code: 'UNAVAILABLE', reason: 'APPLICATION', retryable: true, message: 'busy' };
    expect(await count(['busy']).catch((error) => error)).to.include(original);
    const consumed = await count(convert(['busy'])).catch((error) => error);
    expect(consumed).to.include({
      code: 'UNAVAILABLE',
      reason: 'INPUT_CONSUMED',
      retryable: false,
      maybeExecuted: true,
    });
    expect(consumed.cause).to.include(original);
    expect(isDeclaredError(Rows.methods.count, consumed)).to.equal(true);
  });

  it('keeps an error that is not retryable as it is', async () => {
    const error = await errorOf(client.service(Rows).count(convert(['wrong'])));
    expect(error).to.include({ code: 'NOT_FOUND', reason: 'APPLICATION', message: 'wrong' });
  });

  it('may have any iterable as that input, once it has read from it', async () => {
    const cursor = ['busy', 'a'].values();
    const input = {
      *[Symbol.iterator]() {
        yield* cursor;
      },
    };
    expect(await errorOf(client.service(Rows).count(input, NOWHERE))).to.include({ retryable: true });
    expect(await errorOf(client.service(Rows).count(input))).to.include({ reason: 'INPUT_CONSUMED' });
  });

  describe('behind an interceptor that retries what is retryable', () => {
    const retry: ClientInterceptor = (next) => (call) => {
      const again = (error: RpcError) => {
        if (!error.retryable) throw error;
        return next({ ...call, options: {} });
      };
      if (call.method.definition.kind === 'clientStream') return Promise.resolve(next(call)).catch(again);
      return (async function* () {
        try {
          yield* next(call) as AsyncIterable<unknown>;
        } catch (error) {
          yield* again(error as RpcError) as AsyncIterable<unknown>;
        }
      })();
    };
    const wrap: ClientInterceptor = (next) => (call) => next({ ...call, input: convert(call.input as string[]) });

    it('is retried with all messages if no handler has read any', async () => {
      const { count, echo } = (await cluster.client({ interceptors: [retry] })).service(Rows);
      expect(await count(convert(['a', 'b']), NOWHERE)).to.equal(2);
      expect(await Array.fromAsync(echo(convert(['a', 'b']), NOWHERE))).to.deep.equal(['a', 'b']);
    });

    it('fails with the first error once a handler has read them', async () => {
      const service = (await cluster.client({ interceptors: [retry] })).service(Rows);
      expect(await outcomesOf(service)).to.deep.equal(expectedOutcomes('APPLICATION', true));
    });

    it('fails with the first error if an inner interceptor has wrapped them', async () => {
      const { count } = (await cluster.client({ interceptors: [retry, wrap] })).service(Rows);
      const error = await errorOf(count(convert(['a']), NOWHERE));
      expect(error).to.include({ reason: 'INPUT_CONSUMED', maybeExecuted: false });
      expect(error.cause).to.include({ reason: 'NO_WORKER' });
    });
  });
});

onBothTransports('a call on a plain channel that has consumed its input', (current) => {
  it('is not retryable', async () => {
    const world = current();
    world.serve(rows);
    const outcomes = await world.run(outcomesOf(serviceClient(Rows, world.channel())));
    expect(outcomes).to.deep.equal(expectedOutcomes('APPLICATION', true));
  });
});

for (const [place, implementation] of Object.entries({
  'the main thread': relay,
  'a thread': inThreads(Relay, MODULE, { threads: 1 }),
  'a process': inProcesses(Relay, MODULE, { processes: 1 }),
})) {
  describe(`a nested call in ${place} that has consumed its input`, () => {
    let cluster: Cluster;
    before(async () => {
      cluster = await Cluster.local({ workers: 1, services: [rows, implementation], logger: silentLogger });
    });
    after(() => cluster.close());

    it('is not retryable', async () => {
      const outcomes = await (await cluster.client()).service(Relay).outcomes(null);
      expect(outcomes).to.deep.equal(expectedOutcomes('NO_WORKER', false));
    });

    it('leaves the call of its handler retryable', async () => {
      const error = await errorOf((await cluster.client()).service(Relay).passOn(null));
      expect(error).to.include({ code: 'UNAVAILABLE', retryable: true, maybeExecuted: true });
    });
  });
}
