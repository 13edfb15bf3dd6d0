import { fileURLToPath } from 'node:url';
import { expect } from 'chai';
import { Cluster } from '../../../src/index.js';
import { type ScheduleStatus, schedule } from '../../../src/schedule/index.js';
import { Sandbox, until } from '../cli/flotilla.js';
import { PATIENT_TIMEOUTS } from '../cli/timeouts.js';

describe('the schedule example', () => {
  const sandbox = new Sandbox();
  afterEach(() => sandbox.clean());

  it('runs under flotilla up without set-up, and flotilla schedules shows and controls it', async () => {
    const example = fileURLToPath(new URL('../../../examples/schedule/schedules.js', import.meta.url));
    const up = sandbox.start(['up', '--listen', '127.0.0.1:0', '--workers', '2', '--service', example]);
    const env = { FLOTILLA_CONNECT: (await up.sees(/role=cluster id=local address=(\S+)/))[1] ?? '' };
    await up.sees(/heartbeat for[\s\S]*heartbeat for/);
    await until(async () => {
      const list: ScheduleStatus[] = JSON.parse((await sandbox.run(['schedules', '--json'], { env })).stdout);
      return list.length === 2;
    });
    const { stdout } = await sandbox.run(['schedules'], { env });
    expect(stdout).to.match(/^heartbeat +every 2 s +\S+Z +\w+ +w[12] +\S+Z/m);
    expect(stdout).to.match(/^report +0 6 \* \* MON \(Europe\/Berlin\) .* \S+T0[45]:00:00Z/m);
    const beats = up.stdout.match(/heartbeat for \S+Z/g) ?? [];
    expect(new Set(beats).size).to.equal(beats.length);
    const control = (...words: string[]) => sandbox.run(['schedules', ...words, '--connect', env.FLOTILLA_CONNECT]);
    expect((await control('pause', 'heartbeat')).stdout).to.equal('Paused heartbeat.\n');
    expect((await control()).stdout).to.match(/^heartbeat .* paused/m);
    const { scheduledAtMs } = JSON.parse((await control('run', 'heartbeat', '--json')).stdout);
    await up.sees(new RegExp(`heartbeat for ${new Date(scheduledAtMs).toISOString()}`));
    expect((await control('resume', 'hartbeat')).stderr).to.contain('known schedules: heartbeat, report');
  });

  it('runs in Cluster.local without set-up', async () => {
    const tokens: number[] = [];
    const tick = schedule('tick', { every: 100 }, ({ fencingToken }) => tokens.push(fencingToken));
    await using _cluster = await Cluster.local({ ...PATIENT_TIMEOUTS, workers: 2, services: [tick] });
    await until(() => tokens.length >= 2);
    expect(tokens[1]).to.be.above(tokens[0] as number);
  });
});
