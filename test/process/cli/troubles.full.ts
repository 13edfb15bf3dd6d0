import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, rmSync, statfsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { freePorts } from '../../../src/cli/supervise/free-ports.js';
import { DevelopmentCa } from '../../../src/entries/certs.js';
import { ClusterClient, ensureNodeCertificate, Worker } from '../../../src/index.js';
import { skip } from '../../support/skip.js';
import { Network } from '../chaos/network.js';
import { Sandbox, type Started, until } from './flotilla.js';
import { PRODUCTION_TIMEOUTS } from './timeouts.js';

const IDS = ['d1', 'd2', 'd3'];
const SMALL_DISK = 'd3';

/**
 * Three directors that reach each other through proxies, and two workers. They are not informed of the injected faults.
 */
class Scene {
  readonly sandbox = new Sandbox(PRODUCTION_TIMEOUTS);
  readonly network = new Network('troubles');
  readonly workers = new Map<string, Started>();
  hasSmallDisk = false;
  private isClosed = false;
  private listening: string[] = [];

  async start(): Promise<void> {
    const { sandbox, network } = this;
    await sandbox.run(['certs', 'init', '--directors', '3', '--workers', '2']);
    const ports = await freePorts('127.0.0.1', IDS.length);
    this.listening = ports.map((port) => `127.0.0.1:${port}`);
    const reached = await Promise.all(IDS.map((id, at) => network.add(id, ports[at] ?? 0)));
    const peers = IDS.map((id, at) => `${id}=127.0.0.1:${reached[at]}`).join(',');
    this.mountSmallDisk();
    const config = sandbox.file('small.toml', '[raft.persistence]\nsegmentBytes = "1MiB"\n');
    const directors = IDS.map((id, at) => {
      const places = ['--listen', this.listening[at] ?? '', '--data', this.dataOf(id), '--peers', peers];
      return sandbox.start(['director', '--id', id, ...places, '--config', config, '--log-level', 'error']);
    });
    for (const director of directors) await director.sees(/^flotilla: ready/m);
    for (const id of ['w1', 'w2']) {
      const worker = sandbox.start(['worker', '--id', id, '--listen', '127.0.0.1:0', '--join', this.listening.join()]);
      await worker.sees(/^flotilla: ready/m);
      this.workers.set(id, worker);
    }
  }

  get addresses(): readonly string[] {
    return this.listening;
  }

  dataOf(id: string): string {
    return join(this.sandbox.dir, 'data', id);
  }

  async run(...args: readonly string[]): Promise<string> {
    return (await this.sandbox.run(args, { env: { FLOTILLA_CONNECT: this.listening.join() } })).stdout;
  }

  /** Polls the status until its first line is as expected. Prints other lines, to explain a timeout. */
  async statusSays(expected: RegExp): Promise<void> {
    let last = '';
    while (!this.isClosed) {
      const [line = ''] = (await this.run('status')).split('\n');
      if (expected.test(line)) return;
      if (line !== last) console.log(`      ... ${line}`);
      last = line;
    }
  }

  async close(): Promise<void> {
    this.isClosed = true;
    try {
      await this.sandbox.clean();
    } finally {
      await this.network.close();
      if (this.hasSmallDisk) execFileSync('umount', [this.dataOf(SMALL_DISK)]);
    }
  }

  private mountSmallDisk(): void {
    const dir = this.dataOf(SMALL_DISK);
    mkdirSync(dir, { recursive: true });
    try {
      execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=8m', 'none', dir], { stdio: 'ignore' });
      this.hasSmallDisk = true;
    } catch {
      // Only root can do this.
    }
  }
}

describe('flotilla status about a worker with a rejected certificate', () => {
  it('names a removed CA and a revocation as the cause', async () => {
    const sandbox = new Sandbox(PRODUCTION_TIMEOUTS);
    try {
      const folders = ['certs', 'other'];
      for (const certs of folders) await sandbox.run(['certs', 'init', '--certs', certs, '--workers', '2']);
      const files = folders.map((certs) => join(sandbox.dir, certs, 'ca.crt'));
      const [own = '', other = ''] = files.map((file) => readFileSync(file, 'utf8'));
      for (const file of files) writeFileSync(file, own + other);
      const listen = ['--listen', '127.0.0.1:0'];
      const director = sandbox.start(['director', '--id', 'd1', ...listen, '--data', 'data']);
      const [, address = ''] = await director.sees(/^flotilla: ready .*?address=(\S+)/m);
      for (const [at, certs] of folders.entries()) {
        const flags = ['--id', `w${at + 1}`, '--certs', certs, '--join', address];
        await sandbox.start(['worker', ...flags, ...listen]).sees(/^flotilla: ready/m);
      }
      writeFileSync(join(sandbox.dir, 'certs', 'ca.crt'), own);
      await sandbox.run(['certs', 'deny', 'w1', '--connect', address]);
      const status = async (): Promise<string> => (await sandbox.run(['status', '--connect', address])).stdout;
      await until(async () =>
        /^(?=.*w1 at \S+ [^\n]*was removed)(?=.*w2 at \S+ [^\n]*was removed)/s.test(await status()),
      );
      expect(await status())
        .to.include('because the certificate of worker w1 is on the deny list')
        .and.include('because the certificate of worker w2 cannot be trusted')
        .and.not.include('restart');
    } finally {
      await sandbox.clean();
    }
  });
});

describe('the first line of flotilla status', () => {
  const scene = new Scene();

  before(() => scene.start());
  beforeEach(() => scene.statusSays(/^WELL: 3 directors and 2 workers$/));
  after(() => scene.close());

  it('names a starved worker', async () => {
    const child = scene.workers.get('w1')?.child;
    let isStopped = false;
    const timer = setInterval(() => {
      isStopped = !isStopped;
      child?.kill(isStopped ? 'SIGSTOP' : 'SIGCONT');
    }, 700);
    try {
      await scene.statusSays(/^DEGRADED: worker w1 (?:is starved of CPU|at \S+ is suspected)/);
    } finally {
      clearInterval(timer);
      child?.kill('SIGCONT');
    }
  });

  it('names a worker that hangs, also after its lease has ended', async () => {
    const child = scene.workers.get('w1')?.child;
    child?.kill('SIGSTOP');
    try {
      await scene.statusSays(/^DEGRADED: worker w1 at \S+ has exited or is unresponsive, and was removed/);
    } finally {
      child?.kill('SIGCONT');
    }
  });

  it('names a full disk', async function () {
    if (!scene.hasSmallDisk) skip(this, 'mounting a tmpfs failed; it needs root on Linux');
    const file = join(scene.dataOf(SMALL_DISK), 'foreign');
    const { blocks, bsize } = statfsSync(scene.dataOf(SMALL_DISK));
    expect(() => writeFileSync(file, Buffer.alloc(blocks * bsize))).to.throw('ENOSPC');
    const tls = await ensureNodeCertificate({ dir: join(scene.sandbox.dir, 'certs'), role: 'client', id: 'client' });
    await using client = await ClusterClient.connect({ directors: scene.addresses, tls });
    let isOver = false;
    // Only a write detects it.
    const writing = (async () => {
      for (let at = 0; !isOver; at += 1) await client.metadata.put(`bulk/${at % 100}`, Buffer.alloc(20_000));
    })();
    await scene.statusSays(/^DEGRADED: no space on the disk of director d3: free space/);
    isOver = true;
    await writing;
    rmSync(file);
    // The others may have written more meanwhile than the small disk holds, and d3 has to catch up with that.
    execFileSync('mount', ['-o', 'remount,size=1g', scene.dataOf(SMALL_DISK)]);
  });

  it('names a cut link between two directors, as does `flotilla doctor`', async () => {
    const pair = new Set(['d1', 'd2']);
    const cut = { path: { lossRate: 1 }, affects: (from: string, to: string) => pair.has(from) && pair.has(to) };
    scene.network.faults.add(cut);
    await scene.statusSays(
      /^DEGRADED: .*\b(?:d1 and d2|d2 and d1)\b.*: allow UDP (?:and TCP )?between their addresses/,
    );
    expect(await scene.run('doctor')).to.match(
      /^failed +link from d1 to d2 \(control\): no answer from 127\.0\.0\.1:\d+/m,
    );
    scene.network.faults.delete(cut);
  });

  it('names a method that nobody serves', async () => {
    const tls = await ensureNodeCertificate({ dir: join(scene.sandbox.dir, 'certs'), role: 'client', id: 'client' });
    await using client = await ClusterClient.connect({ directors: scene.addresses, tls });
    let isOver = false;
    const calling = (async () => {
      while (!isOver) {
        await client.callWorker('orders.place', {}).catch(() => undefined);
        await new Promise((resolve) => setTimeout(resolve, 50));
      }
    })();
    await scene.statusSays(/^DEGRADED: no worker serves `orders\.place`, but clients call it: start a worker with it/);
    isOver = true;
    await calling;
  });

  // The cluster remembers it for a while, so this comes last.
  it('names an expired certificate', async () => {
    const ca = DevelopmentCa.load(join(scene.sandbox.dir, 'certs'));
    const notAfter = new Date(Date.now() + 15_000);
    const { certPem, keyPem } = await ca.issue({ role: 'worker', id: 'w3', notAfter });
    const tls = { ca: ca.certPem, cert: certPem, key: keyPem };
    const worker = await Worker.start({ listen: '127.0.0.1:0', join: scene.addresses, tls, services: [] });
    await scene.statusSays(/^\w+: the certificate of worker w3 has expired.*: replace its files/);
    await worker.close();
  });
});
