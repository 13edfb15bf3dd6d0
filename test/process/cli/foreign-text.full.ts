import { join } from 'node:path';
import { expect } from 'chai';
import type { Command } from 'commander';
import { createProgram, run } from '../../../src/cli/index.js';
import {
  ClusterClient,
  defineService,
  ensureNodeCertificate,
  implement,
  RpcError,
  silentLogger,
  unary,
  Worker,
} from '../../../src/index.js';
import { Sandbox, type Started, until } from './flotilla.js';
import { PATIENT_CLIENT_TIMEOUTS } from './timeouts.js';

const ODD = 'x\nFORGED\u001b[31m\u009b2J\u202eEND';

function commandsOf(command: Command): string[] {
  return command.commands.flatMap((each) =>
    each.commands.length === 0 ? [each.name()] : commandsOf(each).map((name) => `${each.name()} ${name}`),
  );
}

function expectText(output: string): void {
  expect(output.replaceAll(/[\n\t]/g, '')).to.not.match(/[\p{Cc}\p{Bidi_Control}]/u);
  expect(output).to.not.match(/^FORGED/m);
}

describe('untrusted text with control characters', () => {
  const sandbox = new Sandbox();
  const dir = join(sandbox.dir, 'certs');
  let director: Started;
  let worker: Worker;
  let client: ClusterClient;
  let address = '';

  before(async () => {
    await sandbox.run(['certs', 'init', '--directors', '1', '--workers', '1']);
    director = sandbox.start([
      'director',
      '--id',
      'd1',
      '--listen',
      '127.0.0.1:0',
      '--in-memory',
      '--log-level',
      'debug',
    ]);
    address = (await director.sees(/ready role=director .*address=(\S+)/))[1] ?? '';
    const odd = implement(defineService('odd', { echo: unary<unknown, string>(), fail: unary<unknown, never>() }), {
      echo: () => ODD,
      fail: () => {
        throw new RpcError('NOT_FOUND', ODD);
      },
    });
    const tls = await ensureNodeCertificate({ dir, role: 'worker', id: 'w1' });
    const options = { id: 'w1', listen: '127.0.0.1:0', join: address, tls, logger: silentLogger };
    worker = await Worker.start({ ...options, tags: { note: ODD, [ODD]: 'a' }, services: [odd] });
    client = await ClusterClient.connect({
      ...PATIENT_CLIENT_TIMEOUTS,
      directors: address,
      tls: await ensureNodeCertificate({ dir, role: 'client', id: 'operator' }),
    });
    await client.metadata.put(ODD, ODD);
    await client.admin.setAccess('client:odd', [`read:${ODD}`]);
    await client.admin.setKeyLimit(ODD, { keysMax: 100 });
  });

  after(async () => {
    await client?.close();
    await worker?.close();
    await sandbox.clean();
  });

  const flotilla = async (args: string[]): Promise<string> => {
    const { stdout, stderr } = await sandbox.run(args, { env: { FLOTILLA_CONNECT: address } });
    expectText(`${stdout}\n${stderr}`);
    return stdout + stderr;
  };

  const showing = [
    ['members'],
    ['members', '--json'],
    ['kv', 'range'],
    ['kv', 'export'],
    ['kv', 'get', `missing ${ODD}`],
    ['access', 'show'],
    ['access', 'limit'],
    ['access', 'set', 'client:more', `read:${ODD}`],
    ['access', 'grant', 'client:odd', 'read:a'],
    ['call', 'odd.fail'],
    ['call', 'odd.echo', '--all'],
    ['call', 'odd.echo', '--json'],
    ['call', ODD],
    ['loadtest', 'odd.fail', '--duration', '0.2'],
  ];
  for (const args of showing) {
    it(`is shown escaped by ${JSON.stringify(args.join(' ').replace(ODD, 'TEXT'))}`, async () => {
      expect(await flotilla(args)).to.include(String.raw`\u009b2J\u202eEND`);
    });
  }

  it('is shown escaped by status, as the name of a method that nobody serves', async () => {
    await until(async () => {
      await client.callWorker(`other.${ODD}`, 1).catch(() => undefined);
      return (await flotilla(['status'])).includes(String.raw`x\nFORGED`);
    });
    for (const args of [['top', '--once'], ['doctor']]) await flotilla(args);
  });

  it('is unchanged when it is the requested data and goes into a pipe', async () => {
    const { stdout } = await sandbox.run(['kv', 'get', ODD, '--connect', address]);
    expect(stdout).to.equal(`${ODD}\n`);
  });

  it('is escaped in the usage error of every command', async () => {
    const { write } = process.stderr;
    let printed = '';
    process.stderr.write = (text) => {
      printed += text;
      return true;
    };
    const names = commandsOf(await createProgram(async () => undefined));
    try {
      for (const name of names) await run([...name.split(' '), `--${ODD}`]);
    } finally {
      process.stderr.write = write;
    }
    expectText(printed);
    expect(printed.trimEnd().split('\n')).to.have.length(names.length);
  });

  it('is escaped in the log of the director', async () => {
    const { stderr } = await director.signal('SIGTERM');
    expectText(stderr);
  });
});
