import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect } from 'chai';
import { freePorts } from '../../../src/cli/supervise/free-ports.js';
import { ClusterClient, ensureNodeCertificate } from '../../../src/index.js';
import { COMMAND_LEVEL } from '../../../src/metadata/index.js';
import { Directors, SteadyWriter } from '../cli/directors.js';
import type { Started } from '../cli/flotilla.js';
import { buildEarlier } from './earlier-build.js';

const DIRECTORS = ['d1', 'd2', 'd3'];
const WORKERS = ['w1', 'w2'];

describe('a rolling upgrade from an earlier build, back, and forward again', function () {
  this.timeout(600_000);
  let directors: Directors | undefined;

  after(async () => await directors?.close());

  it('fails no write and no idempotent call', async function () {
    const earlier = buildEarlier();
    if ('why' in earlier) {
      process.stdout.write(`skipped: ${earlier.why}\n`);
      this.skip();
    }
    const cluster = await Directors.prepare(DIRECTORS);
    directors = cluster;
    const { sandbox } = cluster;
    const builds = { now: sandbox.main, earlier: earlier.main };
    const ports = await freePorts('127.0.0.1', WORKERS.length);
    const workers = new Map<string, Started>();
    const startWorker = async (id: string): Promise<void> => {
      const listen = `127.0.0.1:${ports[WORKERS.indexOf(id)]}`;
      const join_ = DIRECTORS.map((each) => cluster.address(each)).join(',');
      const started = sandbox.start(['worker', '--id', id, '--listen', listen, '--join', join_, '--log-level', 'warn']);
      await started.sees(/^flotilla: ready role=worker/m);
      workers.set(id, started);
    };

    sandbox.main = builds.earlier;
    await Promise.all(DIRECTORS.map((id) => cluster.start(id, ...cluster.peers())));
    await Promise.all(WORKERS.map(startWorker));
    const { metadata } = await cluster.client();
    const writer = new SteadyWriter(metadata);
    const tls = await ensureNodeCertificate({ dir: join(sandbox.dir, 'certs'), role: 'client', id: 'client' });
    const client = await ClusterClient.connect({ directors: DIRECTORS.map((id) => cluster.address(id)), tls });
    const calls = new SteadyCaller(client);

    // There is no way back from a higher feature level, which the cluster takes when its last director knows it.
    const protocol = await import(new URL('../metadata/index.js', pathToFileURL(earlier.main)).href);
    const onTrial = protocol.COMMAND_LEVEL === COMMAND_LEVEL ? DIRECTORS : DIRECTORS.slice(1);
    for (const [step, build] of (['now', 'earlier', 'now'] as const).entries()) {
      sandbox.main = builds[build];
      for (const id of step < 2 ? onTrial : DIRECTORS) {
        expect((await cluster.running.get(id)?.signal('SIGTERM'))?.code).to.equal(0);
        await cluster.start(id, ...cluster.peers());
        await writer.writes(20);
      }
      for (const id of WORKERS) {
        expect((await workers.get(id)?.signal('SIGTERM'))?.code).to.equal(0);
        await startWorker(id);
        await calls.more(20);
      }
    }
    const { failures, made } = await calls.end();
    await client.close();
    expect(await writer.missing()).to.deep.equal([]);
    expect(writer.failures).to.deep.equal([]);
    expect(failures).to.deep.equal([]);
    process.stdout.write(`from ${earlier.commit}: ${writer.acknowledged.length} writes and ${made} calls\n`);
    const members = JSON.parse(await cluster.output(['members', '--json'])) as { readonly version?: string }[];
    expect(new Set(members.map(({ version }) => version)).size).to.equal(1);
    await Promise.all([...workers.values()].map((worker) => worker.signal('SIGTERM')));
  });
});

/** Makes one idempotent call after the other. */
class SteadyCaller {
  private readonly failures: unknown[] = [];
  private made = 0;
  private isStopping = false;
  private readonly calling: Promise<void>;

  constructor(client: ClusterClient) {
    this.calling = this.call(client);
  }

  async more(count: number): Promise<void> {
    const goal = this.made + count;
    while (this.made < goal) await pause();
  }

  async end(): Promise<{ readonly failures: readonly unknown[]; readonly made: number }> {
    this.isStopping = true;
    await this.calling;
    return { failures: this.failures, made: this.made };
  }

  private async call(client: ClusterClient): Promise<void> {
    while (!this.isStopping) {
      try {
        await client.callWorker('text.count', { text: 'a b' }, '', { idempotent: true, timeoutMs: 20_000 });
      } catch (error) {
        this.failures.push(error);
      }
      this.made += 1;
      await pause();
    }
  }
}

function pause(): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, 10));
}
