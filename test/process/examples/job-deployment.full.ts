/**
 * Follows `book/src/guide/deploying.md` with its changes for a single machine. Each node still gets a separate folder,
 * with only the files that the page lists.
 */
import { execSync } from 'node:child_process';
import { cpSync, mkdirSync, readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { freePorts } from '../../../src/cli/supervise/free-ports.js';
import { readProjectFile } from '../../unit/project/project-root.js';
import { Sandbox, type Started, UNDER_TEST } from '../cli/flotilla.js';

const page = readProjectFile('book/src/guide/deploying.md');

describe('the guide to deploying', () => {
  const machines: Sandbox[] = [];
  const nodes: Started[] = [];
  const env: Record<string, string> = {};

  /** A folder with the page's files, in which the package is installed. */
  function addMachine(): Sandbox {
    const machine = new Sandbox();
    machines.push(machine);
    mkdirSync(join(machine.dir, 'node_modules'));
    symlinkSync(UNDER_TEST.dir, join(machine.dir, 'node_modules/flotilla-rpc'));
    for (const [, name = '', text = ''] of page.matchAll(/^```js\n\/\/ (\S+)\n(.*?)^```$/gms)) machine.file(name, text);
    return machine;
  }

  function addMachineOf(id: string, issuer: Sandbox): Sandbox {
    const machine = addMachine();
    for (const path of ['token.txt', 'certs/ca.crt', `certs/${id}.crt`, `certs/${id}.key`]) {
      cpSync(join(issuer.dir, path), join(machine.dir, path));
    }
    return machine;
  }

  /** The arguments of the page's command that contains `words`. */
  function command(words: string): string[] {
    const [, line = ''] = new RegExp(`^npx flotilla (.*${words}.*)$`, 'm').exec(page) ?? expect.fail(`no ${words}`);
    return line
      .replace(/ --bulk-port \d+/, '')
      .replace('--http 0.0.0.0:9100', '--http 127.0.0.1:0')
      .replace(/\$(\w+)/g, (_, name: string) => env[name] ?? expect.fail(`${name} is not set`))
      .split(' ');
  }

  async function start(id: string, issuer: Sandbox): Promise<Started> {
    const node = addMachineOf(id, issuer).start(command(`--id ${id}`));
    nodes.push(node);
    await node.sees(/^flotilla: ready/m);
    return node;
  }

  async function output(machine: Sandbox, args: readonly string[]): Promise<string> {
    const { code, stdout, stderr } = await machine.run(args, { env });
    expect(code, stderr).to.equal(0);
    return stdout;
  }

  after(async () => {
    await Promise.all(nodes.map((node) => node.signal('SIGKILL')));
    await Promise.all(machines.map((machine) => machine.clean()));
  });

  it('leads to a job that runs after a director has stopped, and to its metrics', async () => {
    const [D1, D2, D3, W1] = (await freePorts('127.0.0.1', 4)).map((port) => `127.0.0.1:${port}`);
    Object.assign(env, { D1, D2, D3, W1, PEERS: `d1=${D1},d2=${D2},d3=${D3}`, FLOTILLA_CONNECT: `${D1},${D2},${D3}` });
    const own = addMachine();
    // Like a reader's certificates, these do not name the addresses of the nodes.
    await output(own, [...command('certs init'), '--hosts', 'other.invalid']);
    execSync(/^openssl .*$/m.exec(page)?.[0] ?? expect.fail('no token'), { cwd: own.dir });
    const [first] = await Promise.all([start('d1', own), start('d2', own), start('d3', own)]);

    const application = addMachineOf('client', own);
    application.main = join(application.dir, 'submit.mjs');
    await output(application, []);
    expect(await output(own, command('jobs list'))).to.match(/order-17 +waiting/);

    await first.signal('SIGTERM');
    const worker = await start('w1', own);
    expect(await output(application, ['--wait'])).to.equal('invoice-17.pdf\n');

    expect(await output(own, command('status'))).to.match(/^DEGRADED: director d1 /m);
    const [, http] = await worker.sees(/ http=(\S+)/);
    const authorization = `Bearer ${readFileSync(join(own.dir, 'token.txt'), 'utf8').trim()}`;
    const metrics = await fetch(`http://${http}/metrics`, { headers: { authorization } });
    expect(await metrics.text()).to.include('method="invoices.render"');
  });
});
