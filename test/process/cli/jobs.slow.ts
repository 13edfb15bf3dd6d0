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
import { type JobMethod, jobs } from '../../../src/jobs/index.js';
import { Sandbox } from './flotilla.js';
import { PATIENT_CLIENT_TIMEOUTS, PATIENT_TIMEOUTS } from './timeouts.js';

describe('flotilla jobs', () => {
  const sandbox = new Sandbox();
  let nodes: { close(): Promise<void> }[];
  let send: JobMethod;
  let address: string;
  let isBroken = true;
  let runs = 0;

  before(async () => {
    const dir = join(sandbox.dir, 'certs');
    await initCertificates({ dir });
    const node = async (role: 'director' | 'worker' | 'client', id: string) => ({
      tls: await ensureNodeCertificate({ dir, role, id }),
      logger: silentLogger,
    });
    const mail = implement(defineService('mail', { send: unary() }), {
      send(to) {
        runs += 1;
        if (isBroken) throw new Error('no\nroute\u001b[2J');
        return { to };
      },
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
    send = jobs(client).method('mail.send');
  });

  after(async () => {
    for (const node of nodes) await node.close();
    await sandbox.clean();
  });

  async function run(line: string, code = 0): Promise<string> {
    const outcome = await sandbox.run(['jobs', ...line.split(' '), '--connect', address]);
    expect(outcome.code, outcome.stderr).to.equal(code);
    return outcome.stdout + outcome.stderr;
  }

  it('lists failed jobs with their errors as text, and retries all of them once, or one', async () => {
    const all = await send.all(Array.from({ length: 120 }, (_, input) => ({ id: `m${input}`, input })));
    const ended = () => Promise.allSettled(all.map((job) => job.result()));
    await ended();
    expect(await run('list mail.send --state failed --after 1 --limit 1')).to.match(
      /^ID .*\nm1 +failed .*no\\\w+route\\\w+\[2J\nFor more, add --after 2\n$/,
    );
    expect(await run('retry mail.send --all failed')).to.equal('Retried 120 jobs.\n');
    await ended();
    expect(runs).to.equal(240);
    isBroken = false;
    await run('retry mail.send m7');
    await ended();
    expect(await run('show mail.send m7')).to.match(/^state +succeeded$.*^result +{"to":7}$/ms);
    expect(await run('cancel mail.send m7', 1)).to.include('state is succeeded');
  });

  it('pauses, configures and resumes a method, and cancels and removes jobs', async () => {
    isBroken = false;
    await run('pause mail.send');
    const [kept] = await send.all(['kept', 'dropped'].map((id) => ({ id, input: id })));
    await run('cancel mail.send dropped');
    expect(await run('list')).to.match(/^mail\.send +1 +0 +0 +\d+ +\d+ +0 +1 .* paused$/m);
    const settings = JSON.parse(await run('configure mail.send --rate 2.5 --keep 1h --keep-count 500 --json'));
    expect(settings).to.deep.equal({ paused: true, ratePerSecond: 2.5, keepMs: 3_600_000, keepCount: 500 });
    expect(await run('resume mail.send')).to.include('active, at most 2.5 starts per second');
    expect(await kept?.result()).to.deep.equal({ to: 'kept' });
    expect(await run('remove mail.send kept')).to.equal('Removed 1 job.\n');
    expect(await kept?.status()).to.equal(undefined);
  });

  it('names what is missing', async () => {
    expect(await run('show mail.send nothing', 1)).to.include('mail.send has no job "nothing"');
    expect(await run('remove mail.send nothing', 1)).to.include('mail.send has no job "nothing"');
    expect(await run('retry mail.send', 2)).to.include('--all failed');
  });
});
