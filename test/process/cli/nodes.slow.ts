import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import { PUBLIC_API, Sandbox, type Started, until } from './flotilla.js';
import { writeProbeService } from './probe-service.js';
import { PRODUCTION_TIMEOUTS } from './timeouts.js';

const READY = /^flotilla: ready role=(\w+) id=(\S+) address=(\S+)(?: http=(\S+))?(?: dashboard=\S+)?$/m;

describe('a director and a worker as processes', () => {
  const sandbox = new Sandbox(PRODUCTION_TIMEOUTS);
  let director: Started;
  let directorAddress: string;
  let last: Started | undefined;

  before(async () => {
    await sandbox.run(['certs', 'init', '--directors', '1', '--workers', '1']);
    director = sandbox.start(['director', '--id', 'd1', '--listen', '127.0.0.1:0', '--data', 'data/d1', '--http', '0']);
    directorAddress = (await director.sees(READY))[3] ?? '';
  });

  afterEach(function () {
    if (this.currentTest?.state !== 'passed') console.log(`the last worker printed:\n${last?.stdout}${last?.stderr}`);
  });

  after(async () => {
    await sandbox.clean();
  });

  function startWorker(...flags: string[]): Started {
    const service = ['--service', writeProbeService(sandbox)];
    last = sandbox.start(['worker', '--listen', '127.0.0.1:0', '--join', directorAddress, ...service, ...flags]);
    return last;
  }

  async function call(...args: string[]) {
    return await sandbox.run(['call', ...args], { env: { FLOTILLA_CONNECT: directorAddress } });
  }

  it('print a ready line, and nothing else, on stdout', async () => {
    const worker = startWorker('--id', 'w1', '--tags', 'zone=a');
    expect((await worker.sees(READY)).slice(1, 3)).to.deep.equal(['worker', 'w1']);
    const members = await sandbox.run(['members', '--connect', directorAddress, '--json']);
    const [, w1] = JSON.parse(members.stdout);
    expect(w1).to.include({ id: 'w1', role: 'worker', state: 'active' });
    expect(w1.tags).to.deep.equal({ role: 'worker', zone: 'a' });
    expect((await worker.signal('SIGTERM')).stdout).to.match(new RegExp(`^${READY.source.slice(1, -1)}\\n$`));
    expect(director.stdout.trim().split('\n')).to.have.length(1);
  });

  it('keep their deny file when a denial or its reversal is rejected', async () => {
    const deny = (...args: string[]) => sandbox.run(['certs', 'deny', ...args, '--connect', directorAddress]);
    const denyFile = () => readFileSync(join(sandbox.dir, 'certs', 'denied.txt'), 'utf8');
    expect((await deny('ab'.repeat(32), '--local', '--note', 'lost')).code).to.equal(0);
    const before = denyFile();
    expect((await deny('operator')).stderr).to.include('this request was made with that certificate');
    expect((await deny('ab'.repeat(32), '--undo', '--as', 'client')).stderr).to.include('FORBIDDEN');
    expect(denyFile()).to.equal(before);
  });

  it('log more while they run after SIGUSR2, and less after another one', async () => {
    director.child.kill('SIGUSR2');
    await director.sees(/the log level is now debug/, 'stderr');
    await sandbox.run(['keys', 'rotate', '--connect', directorAddress]);
    await director.sees(/"level":"debug".*"msg":"gossip keys"/, 'stderr');
    director.child.kill('SIGUSR2');
    await director.sees(/the log level is now info/, 'stderr');
  });

  it('repeat no field in a log line, because parsers keep only the last one', async () => {
    await director.sees(/the feature level was raised/, 'stderr');
    const lines = director.stderr.split('\n').filter((line) => /^{.*}$/.test(line));
    expect(lines.filter((line) => JSON.stringify(JSON.parse(line)) !== line)).to.deep.equal([]);
  });

  it('serve health, metrics and status over HTTP', async () => {
    const [, , , , http] = await director.sees(READY);
    expect(await (await fetch(`http://${http}/healthz`)).text()).to.equal('ok\n');
    const status = (await (await fetch(`http://${http}/status`)).json()) as { id: string };
    expect(status.id).to.equal('d1');
    const metrics = await (await fetch(`http://${http}/metrics`)).text();
    expect(metrics).to.include('flotilla_workers{state="active"}');
    expect(metrics).to.match(/^flotilla_datagrams_received_total{socket="main"} [1-9]/m);
  });

  it('finish their in-flight calls on SIGTERM and exit with 0', async () => {
    const worker = startWorker();
    await worker.sees(READY);
    const slow = call('probe.slow', '{"ms":1500}');
    await worker.sees(/slow call begun/);
    const [ended, answered] = await Promise.all([worker.signal('SIGTERM'), slow]);
    expect(answered).to.include({ code: 0, stdout: 'done\n' });
    expect(ended.code).to.equal(0);
    const left = await sandbox.run(['members', '--connect', directorAddress, '--json']);
    expect(JSON.parse(left.stdout)).to.have.length(1);
  });

  it('exit immediately with 1 on a second signal', async () => {
    const worker = startWorker('--drain-timeout', '600000');
    await worker.sees(READY);
    const slow = call('probe.slow', '{"ms":600000}', '--timeout', '600000');
    await worker.sees(/slow call begun/);
    worker.child.kill('SIGTERM');
    await worker.sees(/draining/, 'stderr');
    expect((await worker.signal('SIGTERM')).code).to.equal(1);
    expect((await slow).code).to.equal(1);
  });

  it('exit with one line and code 1 on an unhandled rejection', async () => {
    const worker = startWorker('--log-level', 'silent');
    await worker.sees(READY);
    await call('probe.reject', '--timeout', '5000');
    const { code, stderr } = await worker.ended;
    expect(code).to.equal(1);
    expect(stderr).to.equal('flotilla: nobody caught this\n');
  });

  it("write neither an attached service's secret fields nor a rejected value to stderr", async () => {
    const module = `import { defineService, implement, RpcError } from '${PUBLIC_API}';
      const fields = { password: 'hunter2', request: { path: '/pay', headers: { authorization: 'hunter2' } } };
      const attach = ({ logger }) => ({
        start() {
          logger.warn(fields, 'attached');
          Promise.reject(RpcError.of('INPUT_INVALID', 'the input does not match its schema: "hunter2"'));
        },
        drain: async () => {},
        close() {},
      });
      export const careless = { ...implement(defineService('careless', {}), {}), rights: [], attach };`;
    const { stderr } = await startWorker('--service', sandbox.file('careless.mjs', module)).ended;
    expect(stderr).to.include('/pay').and.include('does not match its schema').and.not.include('hunter2');
  });

  it('are killed by the watchdog when their event loop is blocked', async () => {
    const worker = startWorker('--watchdog', '1');
    await worker.sees(READY);
    await call('probe.spin', '--timeout', '60000');
    await worker.ended;
    expect(worker.child.signalCode).to.equal('SIGKILL');
    expect(worker.stderr).to.include('the event loop has been blocked for 1 s of CPU time');
  });

  it('are not killed by the watchdog after being paused', async () => {
    const worker = startWorker('--id', 'stopped', '--watchdog', '2');
    await worker.sees(READY);
    worker.child.kill('SIGSTOP');
    await sleep(4_000);
    await until(async () => !(await memberIds()).includes('stopped'));
    worker.child.kill('SIGCONT');
    await until(async () => {
      expect(worker.child.exitCode ?? worker.child.signalCode, worker.stderr).to.equal(null);
      return (await memberIds()).includes('stopped');
    });
    expect((await worker.signal('SIGTERM')).code).to.equal(0);
  });

  async function memberIds(): Promise<string[]> {
    const { stdout } = await sandbox.run(['members', '--connect', directorAddress, '--json']);
    return JSON.parse(stdout).map(({ id }: { id: string }) => id);
  }

  it('exit with 1 and the reason when they cannot start', async () => {
    const taken = await sandbox.run(['director', '--id', 'd2', '--listen', directorAddress]);
    expect(taken.code).to.equal(1);
    expect(taken.stderr).to.match(/^flotilla: ADDRESS_IN_USE: .*\n$/);
    const wrong = await sandbox.run(['worker', '--id', 'd1', '--listen', '127.0.0.1:0', '--join', directorAddress]);
    expect(wrong.code).to.equal(1);
    expect(wrong.stderr).to.match(/^flotilla: CERT_INVALID: .*d1\.crt is the certificate of director d1.*\n$/);
  });
});
