import { execFileSync } from 'node:child_process';
import { expect } from 'chai';
import { Namespaces } from '../../support/namespaces.js';
import { skip } from '../../support/skip.js';
import { Sandbox, type Started, until } from '../cli/flotilla.js';
import { PRODUCTION_TIMEOUTS } from '../cli/timeouts.js';

const DIRECTOR = '10.88.0.1:7401';

describe('hosts that drop UDP', () => {
  let network: Namespaces;
  let sandbox: Sandbox;

  function nft(host: number, rules: string): void {
    const [program = '', ...words] = network.prefixFor(host);
    execFileSync(program, [...words, 'nft', rules]);
  }

  function blockUdp(host: number): void {
    nft(host, 'add table inet t; add chain inet t c { type filter hook input priority 0; meta l4proto udp drop; }');
  }

  function start(host: number, ...args: string[]): Started {
    sandbox.prefix = network.prefixFor(host);
    return sandbox.start(args, { FLOTILLA_CONNECT: DIRECTOR });
  }

  /** Runs a command until its output matches, because a busy machine makes it miss its deadlines. */
  async function prints(host: number, args: string[], expected: RegExp): Promise<{ stdout: string; stderr: string }> {
    let last = { stdout: '', stderr: '' };
    const endMs = performance.now() + 120_000;
    await until(async () => {
      last = await start(host, ...args).ended;
      return expected.test(last.stdout) || performance.now() > endMs;
    });
    expect(last.stdout, last.stderr).to.match(expected);
    return last;
  }

  beforeEach(function () {
    if (!Namespaces.areAvailable) skip(this, 'only root can create network namespaces');
    network = new Namespaces();
    sandbox = new Sandbox(PRODUCTION_TIMEOUTS);
    network.add(1);
  });

  afterEach(async () => {
    try {
      await sandbox?.clean();
    } finally {
      network?.close();
    }
  });

  it('form a cluster over TCP, report it, detect a crash, and return to QUIC', async function () {
    this.timeout(400_000);
    network.add(2);
    blockUdp(2);
    await sandbox.run(['certs', 'init', '--directors', '1', '--workers', '2']);
    const director = start(1, 'director', '--id', 'd1', '--listen', DIRECTOR, '--data', 'data');
    await director.sees(/^flotilla: ready/m);
    const worker = (id: string) => start(2, 'worker', '--id', id, '--listen', '10.88.0.2:0', '--join', DIRECTOR);
    const [w1, w2] = [worker('w1'), worker('w2')];
    for (const each of [w1, w2]) await each.sees(/^flotilla: ready/m);

    const status = await prints(1, ['status'], /^FALLBACK: TLS over TCP replaces QUIC between .*d1 and w1/m);
    expect(status.stdout).to.match(/^transport +QUIC \(.+\) on d1/m);
    await prints(2, ['kv', 'put', 'key', 'value'], /./);
    await prints(2, ['members'], /^w1 .* active .*\nw2 .* active /m);

    await w2.signal('SIGKILL');
    for (const each of [director, w1]) await each.sees(/member failed.*w2|w2.*member failed/, 'stderr');

    nft(2, 'delete table inet t');
    await w1.sees(/QUIC works again/, 'stderr');
    await prints(1, ['status', '--json'], /"fallbacks": ?\[\]/);
    expect(w1.stderr.match(/answers over TCP but not over QUIC/g)).to.have.length(1);
  });
});
