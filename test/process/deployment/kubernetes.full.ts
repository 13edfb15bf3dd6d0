import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { ensureNodeCertificate } from '../../../src/index.js';
import { skip } from '../../support/skip.js';
import { readProjectFile } from '../../unit/project/project-root.js';
import { Sandbox, type Started } from '../cli/flotilla.js';
import { PRODUCTION_TIMEOUTS } from '../cli/timeouts.js';
import { Pods } from './pods.js';

const DIRECTORS = ['directors-0', 'directors-1', 'directors-2'];
const WORKERS = ['thumbs-7d9f-abcde', 'thumbs-7d9f-fghij'];
const OPERATOR = 'operator';

/** Runs the containers of `examples/kubernetes` as processes, with the arguments that are written there. */
class Deployment {
  private readonly sandbox = new Sandbox(PRODUCTION_TIMEOUTS);
  private readonly pods = new Pods();
  private readonly running = new Map<string, Started>();

  async prepare(): Promise<void> {
    const dir = join(this.sandbox.dir, 'certs');
    await this.sandbox.run(['certs', 'init', '--directors', '0', '--workers', '0']);
    for (const id of DIRECTORS) await ensureNodeCertificate({ dir, role: 'director', id });
    await ensureNodeCertificate({ dir, role: 'worker', id: 'thumbs' });
    this.sandbox.file('token', 'a-token-of-sixteen-characters-or-more');
    this.pods.make(OPERATOR);
  }

  /** Starts the container in a new pod, and resolves when it is ready. */
  async start(pod: string): Promise<void> {
    const address = this.pods.make(pod);
    const data = join(this.sandbox.dir, 'data', pod);
    mkdirSync(data, { recursive: true });
    const file = readProjectFile(`examples/kubernetes/${pod.startsWith('directors') ? 'directors' : 'workers'}.yaml`);
    const args = [...(/^ +args:\n((?: +- .*\n)+)/m.exec(file)?.[1] ?? '').matchAll(/- (.*)/g)].map(([, arg = '']) => {
      return arg
        .replaceAll('$(POD)', pod)
        .replaceAll('$(POD_IP)', address)
        .replace('=/data', `=${data}`)
        .replace('=/certs', `=${join(this.sandbox.dir, 'certs')}`)
        .replace('=/token/token', `=${join(this.sandbox.dir, 'token')}`);
    });
    expect(args).to.have.length.above(5);
    // The built-in services take the place of the user's.
    const child = this.spawn(
      pod,
      args.filter((arg) => !arg.startsWith('--service')),
    );
    this.running.set(pod, child);
    await child.sees(/flotilla: ready/);
  }

  async stop(pod: string): Promise<void> {
    const child = this.running.get(pod);
    this.running.delete(pod);
    await child?.signal('SIGTERM');
  }

  /** The output of a command that an operator runs in the cluster. */
  async output(...args: readonly string[]): Promise<string> {
    const connect = DIRECTORS.map((pod) => `${pod}.directors:7401`).join();
    const child = this.spawn(OPERATOR, [...args, '--connect', connect, '--certs', join(this.sandbox.dir, 'certs')]);
    const { stdout, stderr } = await child.ended;
    return stdout + stderr;
  }

  async statusSays(expected: RegExp): Promise<void> {
    let last = '';
    for (;;) {
      const [line = ''] = (await this.output('status')).split('\n');
      if (expected.test(line)) return;
      if (line !== last) console.log(`      ... ${line}`);
      last = line;
    }
  }

  async close(): Promise<void> {
    try {
      await this.sandbox.clean();
    } finally {
      this.pods.close();
    }
  }

  private spawn(pod: string, args: readonly string[]): Started {
    // `ip` execs the command, so signals reach the command.
    this.sandbox.prefix = this.pods.within(pod);
    return this.sandbox.start(args);
  }
}

describe('the Kubernetes manifests', () => {
  let deployment: Deployment;

  before(async function () {
    if (!Pods.areAvailable) skip(this, '`ip netns add` failed; it needs iproute2 and root on Linux');
    deployment = new Deployment();
    await deployment.prepare();
  });
  after(() => deployment?.close());

  it('bootstrap a cluster when all directors start at the same time, and workers join it by name', async () => {
    await Promise.all([...DIRECTORS, ...WORKERS].map((pod) => deployment.start(pod)));
    await deployment.statusSays(/^WELL: 3 directors and 2 workers$/);
    expect(await deployment.output('kv', 'put', 'greeting', 'hello')).to.not.include('error');
  });

  it('let directors restart one at a time at new addresses', async () => {
    for (const pod of DIRECTORS) {
      await deployment.stop(pod);
      await deployment.start(pod);
    }
    await deployment.statusSays(/^WELL: 3 directors and 2 workers$/);
  });

  it('let all directors restart together at new addresses', async () => {
    await Promise.all(DIRECTORS.map((pod) => deployment.stop(pod)));
    await Promise.all(DIRECTORS.map((pod) => deployment.start(pod)));
    await deployment.statusSays(/^WELL: 3 directors and 2 workers$/);
    expect(await deployment.output('kv', 'get', 'greeting')).to.equal('hello\n');
    expect(await deployment.output('call', 'text.count', '{"text":"a b a"}')).to.include('"total": 3');
  });
});
