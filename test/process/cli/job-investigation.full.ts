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
