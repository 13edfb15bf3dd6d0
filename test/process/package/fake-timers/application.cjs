const assert = require('node:assert/strict');
const { EventEmitter } = require('node:events');
const { join } = require('node:path');
const { Cluster, bidiStream, defineService, implement, inProcesses, unary } = require('flotilla-rpc');
const { createGateway } = require('flotilla-rpc/http');
const { jobs } = require('flotilla-rpc/jobs');

const App = defineService('app', {
  echo: unary(),
  hang: unary(),
  sleep: unary(),
  failOnce: unary({ idempotent: true }),
  chat: bidiStream(),
});
const Pooled = defineService('pooled', { double: unary() });

/** Starts a cluster. `handlers` emits `waiting` when `hang` or `sleep` has begun. */
exports.startApplication = async () => {
  const handlers = new EventEmitter();
  let attempts = 0;
  const service = implement(App, {
    echo: (input) => input,
    hang: () => new Promise(() => handlers.emit('waiting')),
    sleep: (ms) =>
      new Promise((resolve) => {
        setTimeout(resolve, ms, 'awake');
        handlers.emit('waiting');
      }),
    failOnce() {
      attempts += 1;
      if (attempts % 2 === 1) throw new Error('the first attempt fails');
      return 'retried';
    },
    async *chat(messages) {
      yield* messages;
    },
  });
  const pool = inProcesses(Pooled, join(__dirname, 'pooled.cjs'), { processes: 1 });
  const cluster = await Cluster.local({ workers: 1, services: [service, pool] });
  const client = await cluster.client();
  return { cluster, client, handlers, calls: client.service(App), jobs: jobs(client).service(App) };
};

exports.useEverything = async ({ cluster, client, calls, jobs }) => {
  assert.equal(await calls.echo('hello'), 'hello');
  assert.equal((await calls.echo(Buffer.alloc(300_000))).length, 300_000);
  await assert.rejects(calls.hang(null, { timeoutMs: 20 }), { code: 'DEADLINE_EXCEEDED' });

  let text = '';
  for await (const letter of calls.chat(['a', 'b'])) text += letter;
  assert.equal(text, 'ab');

  const job = await jobs.failOnce(null, { attempts: 2, backoffMs: 10 });
  assert.equal(await job.result(), 'retried');
  assert.equal(await client.service(Pooled).double(2), 4);

  const gateway = createGateway(client, { services: [App] });
  const post = { method: 'POST', headers: { 'content-type': 'application/json' }, body: '7' };
  assert.equal(await (await gateway(new Request('http://localhost/app/echo', post))).text(), '7');

  const newcomer = await cluster.client();
  assert.equal(await newcomer.service(App).echo(1), 1);
  await newcomer.close();
};
