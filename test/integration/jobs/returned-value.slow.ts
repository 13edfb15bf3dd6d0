import { expect } from 'chai';
import { defineActor, implementActor } from '../../../src/actors/index.js';
import { createClient } from '../../../src/http/browser/index.js';
import { createGateway } from '../../../src/http/index.js';
import {
  Cluster,
  type ClusterClient,
  defineService,
  implement,
  type ServerInterceptor,
  serverStream,
  silentLogger,
} from '../../../src/index.js';
import { jobs } from '../../../src/jobs/index.js';
import { inProcesses, inThreads } from '../../../src/worker/index.js';
import { all, failure } from '../http/support.js';
import { Reports, reports } from './returning-handlers.js';

const HANDLERS = new URL('./returning-handlers.js', import.meta.url);

const Printer = defineActor('printer', { print: serverStream<void, string>() });
const printers = implementActor(Printer, {
  state: () => 'report.pdf',
  handlers: {
    async *print({ state }) {
      yield '50 %';
      return state;
    },
  },
});

/** Its `for await` would drop a returned value. */
const relay: ServerInterceptor = (next) =>
  async function* (input, context) {
    for await (const message of next(input, context) as AsyncIterable<unknown>) yield message;
  };

describe("the value that a handler's generator returns", () => {
  for (const [where, service, interceptors] of [
    ['in the main thread', reports, []],
    ['behind an interceptor', reports, [relay]],
    ['in a thread', inThreads(Reports, HANDLERS, { threads: 1 }), []],
    ['in a process', inProcesses(Reports, HANDLERS, { processes: 1 }), [relay]],
  ] as const) {
    describe(where, () => {
      let cluster: Cluster;
      let client: ClusterClient;

      before(async () => {
        cluster = await Cluster.local({ workers: 0, services: [], logger: silentLogger });
        await cluster.addWorker({ services: [service, printers], interceptors });
        client = await cluster.client();
      });
      after(() => cluster.close());

      it("is a job's result, unless it is undefined", async () => {
        const { build, buildNow } = jobs(client).service(Reports);
        for (const submit of [build, buildNow]) {
          for (const value of ['report.pdf', 0, null]) expect(await (await submit(value)).result()).to.equal(value);
          expect(await (await submit(undefined)).result()).to.equal('50 %');
        }
        const print = await jobs(client).service(Printer).print({ key: 'a', input: undefined });
        expect(await print.result()).to.equal('report.pdf');
      });

      it('is the last message of a call, also through the gateway', async () => {
        const gateway = createGateway(client, { services: [Reports] });
        const page = createClient({ url: 'http://localhost', fetch: (url, init) => gateway(new Request(url, init)) });
        for (const { build } of [client.service(Reports), page.service(Reports)]) {
          expect(await all(build('report.pdf'))).to.deep.equal(['50 %', 'report.pdf']);
          expect(await all(build(undefined))).to.deep.equal(['50 %']);
        }
      });

      it('passes the output schema', async () => {
        const { checked } = jobs(client).service(Reports);
        expect(await (await checked(' report.pdf ')).result()).to.equal('report.pdf');
        expect(await failure((await checked(7)).result())).to.include({ reason: 'OUTPUT_INVALID' });
        expect(await failure(all(client.service(Reports).checked(7)))).to.include({ reason: 'OUTPUT_INVALID' });
      });

      it("differs from that of a caller's generator or a hand-written iterator, which is no message", async () => {
        function* numbers() {
          yield* [1, 2];
          return 100;
        }
        expect(await all(client.service(Reports).total(numbers()))).to.deep.equal([1, 2, 3]);
        expect(await all(client.service(Reports).counter())).to.deep.equal([1, 2]);
      });
    });
  }
});

implement(defineService('typed', { names: serverStream<void, string>() }), {
  // @ts-expect-error The returned value must have the type of the messages.
  async *names() {
    yield 'a';
    return 1;
  },
});
