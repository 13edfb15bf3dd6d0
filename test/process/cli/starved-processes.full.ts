import { readFileSync } from 'node:fs';
import { expect } from 'chai';
import { freePorts } from '../../../src/cli/supervise/free-ports.js';
import {
  ClusterClient,
  defineService,
  ensureNodeCertificate,
  type RpcError,
  serverStream,
  unary,
} from '../../../src/index.js';
import { PUBLIC_API, Sandbox, type Started } from './flotilla.js';
import { PRODUCTION_TIMEOUTS } from './timeouts.js';

const Work = defineService('work', { slow: unary<number, string>(), ticks: serverStream<null, number>() });
const SERVICE = `import { defineService, implement, serverStream, unary } from '${PUBLIC_API}';
const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
export const work = implement(defineService('work', { slow: unary(), ticks: serverStream() }), {
  slow: async (ms) => { await sleep(ms); return 'done'; },
  ticks: async function* () { for (let tick = 0; ; tick += 1) { yield tick; await sleep(200); } },
});`;

/** Whether a process runs or waits for a core, and its CPU time. Without `/proc`, it counts as idle. */
function schedulingOf({ child }: Started): { isRunnable: boolean; cpuMs: number } {
  try {
    const stat = readFileSync(`/proc/${child.pid}/stat`, 'utf8');
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
    return { isRunnable: fields[0] === 'R', cpuMs: 10 * (Number(fields[11]) + Number(fields[12])) };
  } catch {
    return { isRunnable: false, cpuMs: 0 };
  }
}

/**
 * Lets a process run 5 % of the time. On a busy machine it spends most of its turn waiting for a core, so the turn lasts until
 * the process is idle or has had that much CPU time. Returns a function that stops this.
 */
function starve(started: Started, periodMs: number): () => void {
  const { child } = started;
  const turnMs = periodMs * 0.05;
  let timer: NodeJS.Timeout;
  const rest = (): void => {
    child.kill('SIGSTOP');
    timer = setTimeout(run, periodMs - turnMs);
  };
  const run = (): void => {
    const untilCpuMs = schedulingOf(started).cpuMs + turnMs;
    const endTurn = (): void => {
      const { isRunnable, cpuMs } = schedulingOf(started);
      if (isRunnable && cpuMs < untilCpuMs) timer = setTimeout(endTurn, 5);
      else rest();
    };
    child.kill('SIGCONT');
    timer = setTimeout(endTurn, turnMs);
  };
  rest();
  return () => {
    clearTimeout(timer);
    child.kill('SIGCONT');
  };
}

describe('a process that runs 5 % of the time', () => {
  let sandbox: Sandbox;
  beforeEach(() => {
    sandbox = new Sandbox(PRODUCTION_TIMEOUTS);
  });
  afterEach(async () => {
    await sandbox.clean();
  });

  it('loses no call and no stream, whether it is a worker or the director', async () => {
    await sandbox.run(['certs', 'init', '--directors', '1', '--workers', '1']);
    const [port] = await freePorts('127.0.0.1', 1);
    const address = `127.0.0.1:${port}`;
    const director = sandbox.start(['director', '--id', 'd1', '--listen', address, '--data', 'data/d1']);
    await director.sees(/^flotilla: ready/m);
    const file = sandbox.file('work.mjs', SERVICE);
    const common = ['worker', '--listen', '127.0.0.1:0', '--join', address];
    const worker = sandbox.start([...common, '--id', 'w1', '--service', file]);
    await worker.sees(/^flotilla: ready/m);
    const tls = await ensureNodeCertificate({ dir: `${sandbox.dir}/certs`, role: 'client', id: 'client' });
    await using client = await ClusterClient.connect({ directors: [address], tls });
    const { slow, ticks } = client.service(Work);
    const failures: string[] = [];
    for (const [started, periodMs] of [
      [worker, 1_000],
      [worker, 4_000],
      [director, 4_000],
    ] as const) {
      const stop = starve(started, periodMs);
      const calls = async (): Promise<void> => {
        for (let call = 0; call < 3; call += 1) await slow(3_000, { timeoutMs: 60_000, waitForReady: true });
      };
      const stream = async (): Promise<void> => {
        // A starved worker sends a tick whenever it runs, and the others at their normal pace.
        const count = started === worker ? Math.floor(15_000 / periodMs) : 60;
        let seen = 0;
        for await (const _tick of ticks(null, { timeoutMs: 0, waitForReady: true })) if (++seen === count) return;
      };
      const note = (error: RpcError): void => void failures.push(`${periodMs} ms: ${error.message}`);
      await Promise.all([calls().catch(note), stream().catch(note)]);
      stop();
    }
    expect(failures, [...failures, worker.stderr].join('\n')).to.deep.equal([]);
  }).timeout(240_000);
});
