import { expect } from 'chai';
import type { JudgedReport } from '../../../src/cli/load/verdict.js';
import { PUBLIC_API, Sandbox } from './flotilla.js';
import { LOAD_SERVICE } from './loadtest-service.js';

describe('flotilla loadtest', () => {
  const sandbox = new Sandbox();

  before(async () => {
    const service = sandbox.file('app.mjs', LOAD_SERVICE);
    const up = sandbox.start(['up', '--workers', '1', '--listen', '127.0.0.1:0', '--service', service]);
    sandbox.env = { FLOTILLA_CONNECT: (await up.sees(/role=cluster .*address=(\S+)/))[1] ?? '' };
  });

  after(async () => {
    await sandbox.clean();
  });

  async function test(args: string, expectedCode = 0): Promise<JudgedReport> {
    const { code, stdout, stderr } = await sandbox.run(['loadtest', ...args.split(' '), '--json']);
    expect(code, stdout + stderr).to.equal(expectedCode);
    return JSON.parse(stdout);
  }

  const seen = async (): Promise<unknown> => JSON.parse((await sandbox.run(['call', 'app.seen', '--json'])).stdout);
  const script = (text: string): string => {
    sandbox.file('script.mjs', text);
    return '--script script.mjs';
  };

  it('lists the methods if the cluster lacks echo.echo, and reports no problem to the cluster', async () => {
    const { code, stderr } = await sandbox.run(['loadtest']);
    expect(code).to.equal(1);
    expect(stderr).to.match(
      /NO_WORKER\): no worker serves echo\.echo; name one of these methods: app\.fail, app\.feed, /,
    );
    expect((await sandbox.run(['loadtest', 'app.pnig'])).stderr).to.match(/METHOD_UNKNOWN.*did you mean app\.ping/);
    expect((await sandbox.run(['status'])).stdout).to.not.match(/echo\.echo|app\.pnig/);
  });

  it('uses the lines of a file in turn, for exactly the given number of calls', async () => {
    sandbox.file('inputs.jsonl', '\uFEFF{"a":1}\r\n\r\n"é"\r\n[3]\r\n');
    const report = await test('app.note --input-file inputs.jsonl --calls 5 --concurrency 1');
    expect(report).to.deep.include({ calls: 5, workers: { w1: 5 } });
    expect(await seen()).to.deep.equal([{ a: 1 }, 'é', [3], { a: 1 }, 'é']);
  });

  it('does not start with a bad file, script or flag, or after a failed trial call', async () => {
    sandbox.file('bad.jsonl', '1\n2\n{a: 3}\n');
    sandbox.file('pretty.json', '{\n  "a": 1\n}\n');
    sandbox.file('empty.jsonl', '\n');
    const cases: [string, number, string][] = [
      ['app.note --input-file bad.jsonl', 2, 'bad.jsonl:3: the text is not JSON'],
      ['app.note --input-file pretty.json', 2, 'pretty.json:1: each line must be one whole JSON value'],
      ['app.note --input-file empty.jsonl', 2, 'empty.jsonl is empty'],
      ['app.note --report missing/report.html', 1, 'missing/report.html cannot be written (ENOENT)'],
      ['app.nap --input 60000 --timeout 200', 1, '(DEADLINE): the trial call failed, so the test has not started: '],
      ['app.note --messages 2', 2, 'app.note takes one message'],
      ['app.note --threshold gap.p99<1s', 2, 'is for streams'],
      [script('export const answer = 42;'), 1, 'must export the function of one iteration'],
    ];
    for (const [args, expectedCode, message] of cases) {
      const { code, stderr } = await sandbox.run(['loadtest', ...args.split(' ')]);
      expect(stderr).to.include(message);
      expect(code, args).to.equal(expectedCode);
    }
    expect(await seen()).to.deep.equal([]);
  });

  it('measures the messages of each kind of stream', async () => {
    const download = await test('app.three --calls 4');
    expect(download.stream?.received).to.include({ messages: 12, bytes: 24 });
    expect(download.stream?.firstMessageMs?.max).to.be.at.most(download.latencyMs.max);
    expect(download.stream?.gapMs?.mean).to.be.greaterThan(0);
    const upload = await test('app.upload --input ["a","bc"] --messages 3 --calls 1');
    expect(upload.stream?.sent).to.include({ messages: 3, bytes: 4 });
    expect(await seen()).to.deep.equal([['a', 'bc', 'a']]);
    const both = await test('app.mirror --payload 100 --messages 5 --calls 2');
    for (const flow of [both.stream?.sent, both.stream?.received])
      expect(flow).to.include({ messages: 10, bytes: 1_000 });
  });

  it('ends endless feeds with the test, and reports after Ctrl-C', async () => {
    const feeds = sandbox.start(['loadtest', 'app.feed', '--concurrency', '3', '--duration', '1h', '--json']);
    await feeds.sees(/messages\/s/, 'stderr');
    const { code, stdout } = await feeds.signal('SIGINT');
    expect(JSON.parse(stdout)).to.include({ calls: 0, failed: 0, stopped: 3, verdict: 'incomplete' });
    expect(code).to.equal(1);
    const quiet = await test('app.quiet --concurrency 2 --duration 0.1', 1);
    expect([quiet.stopped, quiet.stream?.silent, quiet.verdict]).to.deep.equal([2, 2, 'failed']);
    expect((await test('app.quiet --calls 1 --timeout 50', 1)).errors[0]).to.include({ reason: 'DEADLINE' });
  });

  it('exits with 1 for unsent calls unless a threshold allows them, and reports them on both outputs', async () => {
    sandbox.file('nap.jsonl', '3000');
    const args = 'app.nap --input-file nap.jsonl --rate 100 --duration 0.2 --concurrency 1';
    const { code, stdout, stderr } = await sandbox.run(['loadtest', ...args.split(' '), '--json']);
    expect([code, JSON.parse(stdout).verdict]).to.deep.equal([1, 'incomplete']);
    expect(stderr).to.include('INCOMPLETE: 19 of 20 calls (95 %) were never sent');
    expect((await test(`${args} --threshold unsent<=95%`)).thresholds[0]).to.include({ passed: true, value: 95 });
  });

  it('reports the iterations of a script, its errors, and each method that it calls', async () => {
    const flag = script(`
      import assert from 'node:assert';
      import { Readable } from 'node:stream';
      const upload = { name: 'app.upload', definition: { kind: 'clientStream' } };
      export default async (client, { iteration, input }) => {
        await client.callWorker('app.fail', {}).catch(() => {});
        await client.metadata.put('key', input);
        await client.callAllWorkers('app.ping', {});
        await client.clientStream(upload, (function* () { yield 'a'; })());
        await client.clientStream(upload, Readable.from(['bc', 'de']));
        for await (const _ of client.serverStream({ name: 'app.feed', definition: { kind: 'serverStream' } }, {})) break;
        assert(iteration !== 2, 'the third is wrong');
      };`);
    const report = await test(
      `${flag} --input "x" --calls 4 --concurrency 1 --threshold errors<=25%,app.fail:errors=4`,
    );
    expect(report).to.include({ kind: 'script', calls: 3, failed: 1 });
    expect(report.errors).to.deep.equal([
      { code: 'SCRIPT', reason: 'AssertionError', count: 1, message: 'the third is wrong (script.mjs:12)' },
    ]);
    const counts = report.methods?.map(({ method, calls, failed }) => `${method} ${calls} ${failed}`);
    expect(counts).to.deep.equal(['app.fail 0 4', 'app.feed 4 0', 'app.ping/all 4 0', 'app.upload 8 0', 'kv.put 4 0']);
    expect(report.methods?.[3]?.stream?.sent).to.include({ messages: 12, bytes: 20 });
    expect(await seen()).to.deep.equal(Array.from({ length: 4 }, () => [['a'], ['bc', 'de']]).flat());
  });

  it('fails an iteration that never ends, and stops one that follows the signal', async () => {
    const flag = script(`
      import { setTimeout as sleep } from 'node:timers/promises';
      export const run = (_, { iteration, signal }) => sleep(1e6, 0, iteration === 0 ? { signal } : {});`);
    const report = await test(`${flag} --concurrency 2 --duration 0.1 --timeout 100`, 1);
    expect(report).to.include({ calls: 0, failed: 1, stopped: 1 });
  });

  it('reports the failures that a script ignores or leaves unhandled, and lets it close a waiting stream', async () => {
    const flag = script(`
      import { jobs } from '${new URL(PUBLIC_API.includes('/lib/') ? 'jobs.js' : 'jobs/index.js', PUBLIC_API)}';
      export default async (client) => {
        Promise.reject(new Error('forgotten'));
        await client.callAllWorkers('app.fail', {});
        await (await jobs(client).method('app.fail')({})).result().catch(() => {});
        const replies = client.serverStream({ name: 'app.quiet', definition: { kind: 'serverStream' } }, {});
        replies.next().catch(() => {});
        await replies.return();
      };`);
    const { calls, errors, problems, methods = [] } = await test(`${flag} --calls 2`, 1);
    expect(errors).to.deep.equal([]);
    expect([calls, ...problems]).to.deep.equal([
      2,
      'The script left 2 errors unhandled; is an await missing? The first: forgotten (script.mjs:4)',
    ]);
    const failed = methods.map(({ method, failed }) => `${method} ${failed}`);
    expect(failed).to.deep.equal(['app.fail/all 2', 'app.fail/submit 0', 'app.fail/wait 2', 'app.quiet 0']);
  });

  it('lets an iteration open a stream long after the load, and takes a feed for endless although readers left it', async () => {
    const flag = script(`
      import { setTimeout as sleep } from 'node:timers/promises';
      export default async (client, { iteration }) => {
        const open = (name) => client.serverStream({ name, definition: { kind: 'serverStream' } }, {});
        if (iteration === 0) for await (const _ of open('app.feed'));
        for await (const _ of open('app.feed')) break;
        for await (const _ of open('app.three'));
        await sleep(3_500);
        for await (const _ of open('app.three'));
      };`);
    const report = await test(`${flag} --concurrency 2 --duration 2`);
    expect(report).to.include({ calls: 1, stopped: 1, verdict: 'passed' });
  });

  it('does not pass if all streams hang after their first message', async () => {
    const report = await test('app.wedge --input true --concurrency 2 --duration 3', 1);
    expect(report.problems.join()).to.include('A stream of app.wedge had sent nothing');
  });
});
