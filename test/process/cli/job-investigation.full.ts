import { join } from 'node:path';
import { expect } from 'chai';
import { initCertificates } from '../../../src/certs/index.js';
import {
  ClusterClient,
  Director,
  defineService,
  ensureNodeCertificate,
  formatAddress,
  implement,
  silentLogger,
  unary,
  Worker,
} from '../../../src/index.js';
import { type Jobs, jobs } from '../../../src/jobs/index.js';
import { Sandbox } from './flotilla.js';
import { PATIENT_CLIENT_TIMEOUTS, PATIENT_TIMEOUTS } from './timeouts.js';

const Mail = defineService('mail', { send: unary({ idempotent: true }), archive: unary() });
const mail = implement(Mail, {
  send() {
    throw new Error('no\nroute\u001b[2J');
  },
  archive: () => true,
});

describe('investigating jobs with flotilla jobs', () => {
  const sandbox = new Sandbox();
  let nodes: { close(): Promise<void> }[];
  let all: Jobs;
  let address: string;

  before(async () => {
    const dir = join(sandbox.dir, 'certs');
    await initCertificates({ dir });
    const node = async (role: 'director' | 'worker' | 'client', id: string) => ({
      tls: await ensureNodeCertificate({ dir, role, id }),
      logger: silentLogger,
    });
    const director = await Director.start({
      ...PATIENT_TIMEOUTS,
      listen: '127.0.0.1:0',
      ...(await node('director', 'd1')),
    });
    address = formatAddress(director.address);
    const worker = await Worker.start({
      listen: '127.0.0.1:0',
      join: address,
      services: [mail],
      ...(await node('worker', 'w1')),
    });
    const client = await ClusterClient.connect({
      ...PATIENT_CLIENT_TIMEOUTS,
      directors: address,
      ...(await node('client', 'client')),
    });
    nodes = [client, worker, director];
    all = jobs(client);
  });

  after(async () => {
    for (const node of nodes) await node.close();
    await sandbox.clean();
  });

  async function run(line: string, code = 0): Promise<{ stdout: string; stderr: string }> {
    const outcome = await sandbox.run(['jobs', ...line.split(' '), '--connect', address]);
    expect(outcome.code, outcome.stderr).to.equal(code);
    return outcome;
  }

  it('shows the input and the attempts as text, to those who may read them', async () => {
    const job = await all.service(Mail).send({ to: 'ada\u202e' }, { id: 'm1', attempts: 2, backoffMs: 1 });
    await job.result().catch(() => undefined);
    const { stdout } = await run('show mail.send m1');
    expect(stdout).to.match(/^input +{"to":"ada\\u202e"}$/m);
    expect(stdout.match(/^attempt at \S+Z on w1: failed after .*\n {2}\w+: no\\nroute\\u001b/gm)).to.have.length(2);
    expect(stdout)
      .to.match(/^ +at .*job-investigation/m)
      .and.not.match(/^route/m)
      .and.not.include('\u001b');
    const ofSubmitter = JSON.parse((await run('show mail.send m1 --as client --json')).stdout);
    expect(ofSubmitter).to.nested.include({ 'input.to': 'ada\u202e', 'attempts[1].worker': 'w1' });
    const ofOther = await run('show mail.send m1 --as other');
    expect(ofOther.stdout)
      .to.match(/^state +failed$/m)
      .and.not.include('ada');
    expect(ofOther.stderr).to.include('the input is not shown');
  });

  it('lists, cancels and retries by fairness key', async () => {
    const { send } = all.service(Mail);
    const failing = await send.all(
      ['a', 'b'].map((key) => ({ id: `${key}1`, input: 1, fairnessKey: key, attempts: 1 })),
    );
    await Promise.allSettled(failing.map((job) => job.result()));
    await send.all(['a', 'b'].map((key) => ({ id: `${key}2`, input: 2, fairnessKey: key, delayMs: '1h' })));
    expect((await run('cancel mail.send --fairness-key a')).stdout).to.equal('Cancelled 1 job.\n');
    expect((await run('list mail.send --fairness-key a')).stdout).to.match(
      /^ID .*\na1 +failed .*\na2 +cancelled .*\n$/,
    );
    expect((await run('retry mail.send --fairness-key a --json')).stdout).to.equal('{"retried":1}\n');
    expect((await run('retry mail.send --fairness-key a --all cancelled')).stdout).to.equal('Retried 1 job.\n');
    expect((await send.list({ fairnessKey: 'b' })).map(({ state }) => state)).to.deep.equal(['failed', 'delayed']);
  });

  it('rejects a selection that is missing, empty or ambiguous', async () => {
    for (const selection of ['', ' --fairness-key=', ' b2 --fairness-key a'])
      await run(`cancel mail.send${selection}`, 2);
  });

  it('warns of a misspelt method every time, and still runs the command', async () => {
    for (const line of ['pause mail.sned', 'pause mail.sned', 'retry mail.sned --all failed', 'list mail.sned']) {
      const { stdout, stderr } = await run(`${line} --json`);
      expect(stderr, line).to.match(/^flotilla: warning: mail\.sned .* did you mean mail\.send\?$/m);
      expect(() => JSON.parse(stdout)).to.not.throw();
    }
    expect((await run('show mail.sned x', 1)).stderr).to.include('did you mean mail.send?');
  });

  it('does not warn of a method that has a worker or jobs', async () => {
    await all.method('video.encode')({});
    expect((await run('pause mail.archive')).stderr).to.not.include('mail.archive');
    expect((await run('pause video.encode')).stderr).to.not.include('video.encode');
    expect((await run('resume video.encdoe')).stderr).to.include('did you mean video.encode?');
  });
});
