/**
 * Follows the book's tutorial: saves its files, runs its commands and expects its outputs. Two things differ from a reader's run. The
 * package is linked instead of installed (`test/process/package` covers installation), and the directors use free ports.
 */
import { spawn } from 'node:child_process';
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { temporaryDirectory } from '../../support/certs.js';
import { readProjectFile } from '../../unit/project/project-root.js';
import { expectExit } from '../cli/exit.js';
import { Started, UNDER_TEST } from '../cli/flotilla.js';

const PAGE_ADDRESS = '127.0.0.1:7401';
/** These only report the cluster's state, which may need time to settle. */
const REPEATABLE = /^npx flotilla (?:members|status)$/;
const RETRY_MS = 90_000;

interface Block {
  readonly language: string;
  readonly text: string;
}

/** The numbered sections of the page, each with its code blocks. */
function readSteps(): { heading: string; blocks: Block[] }[] {
  const sections = readProjectFile('book/src/tutorial.md').split(/^## /m);
  return sections
    .filter((section) => /^\d/.test(section))
    .map((section) => ({
      heading: section.slice(0, section.indexOf('\n')),
      blocks: [...section.matchAll(/^```(\w+)\n(.*?)\n```$/gms)].map(([, language = '', text = '']) => ({
        language,
        text,
      })),
    }));
}

/** The shown lines that `output` lacks, in their order. `...` matches any text, and a run of spaces any other. */
function missingLines(shown: string, output: string): string[] {
  const lines = output.split('\n').map((line) => line.trimEnd());
  return shown.split('\n').filter((line) => {
    const parts = line.split('...').map((part) => part.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&').replace(/ +/g, ' +'));
    const pattern = new RegExp(`^${parts.join('.+')}$`);
    const found = lines.findIndex((candidate) => pattern.test(candidate));
    lines.splice(0, found + 1);
    return found < 0;
  });
}

/** The reader's two terminals: `up` runs in the first, and everything else in the second. */
class Reader {
  up: Started | undefined;
  private readonly started: Started[] = [];
  private folder = temporaryDirectory();
  private address = PAGE_ADDRESS;
  private last = { command: '', output: '' };

  async follow({ language, text }: Block): Promise<void> {
    const local = text.replaceAll(PAGE_ADDRESS, this.address);
    if (language === 'js') writeFileSync(join(this.folder, /^\/\/ (\S+)\n/.exec(text)?.[1] ?? ''), local);
    else if (language === 'sh') for (const command of local.split('\n')) await this.enter(command);
    else if (language === 'text') await this.expectOutput(local);
    else throw new Error(`the tutorial has a block of ${language}, which this test cannot follow`);
  }

  /** Signals all processes of a command, as Ctrl-C does, and waits until they have exited. */
  async signal(started: Started, name: NodeJS.Signals): Promise<void> {
    const { pid, stdout } = started.child;
    if (pid !== undefined && !stdout.closed) process.kill(-pid, name);
    await expectExit(started.child, started.ended, () => started.stdout + started.stderr);
  }

  async close(): Promise<void> {
    await Promise.allSettled(this.started.map((started) => this.signal(started, 'SIGKILL')));
  }

  private async enter(command: string): Promise<void> {
    if (command.startsWith('npm install ')) this.linkPackage();
    else if (command.startsWith('npx flotilla up ')) await this.startCluster(command);
    else if (/\bcd /.test(command)) this.folder = (await this.run(`${command} && pwd`)).trim();
    else this.last = { command, output: await this.run(command) };
  }

  private async expectOutput(shown: string): Promise<void> {
    const { command } = this.last;
    const deadline = performance.now() + RETRY_MS;
    let { output } = this.last;
    while (REPEATABLE.test(command) && missingLines(shown, output).length > 0 && performance.now() < deadline) {
      output = await this.run(command);
    }
    expect(missingLines(shown, output), `${command} printed:\n${output}`).to.deep.equal([]);
  }

  private linkPackage(): void {
    const bin = join(this.folder, 'node_modules/.bin');
    mkdirSync(bin, { recursive: true });
    symlinkSync(UNDER_TEST.dir, join(this.folder, 'node_modules/flotilla-rpc'));
    const script = `#!/bin/sh\nexec "${process.execPath}" "${UNDER_TEST.main}" "$@"\n`;
    writeFileSync(join(bin, 'flotilla'), script, { mode: 0o755 });
  }

  private async startCluster(command: string): Promise<void> {
    this.up = this.start(`${command} --listen 127.0.0.1:0`);
    await this.up.sees(/role=cluster .*\n/);
    this.address = (await this.up.sees(/ id=d1 address=(\S+)/))[1] ?? '';
    this.last = { command, output: this.up.stdout };
  }

  private async run(command: string): Promise<string> {
    const { code, stdout, stderr } = await this.start(command).ended;
    if (!REPEATABLE.test(command)) expect(code, `${command} printed:\n${stdout}${stderr}`).to.equal(0);
    return stdout;
  }

  private start(command: string): Started {
    const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith('npm_'));
    const npm = { npm_config_offline: 'true', npm_config_update_notifier: 'false' };
    const env = { ...Object.fromEntries(inherited), ...npm, FLOTILLA_CONNECT: this.address };
    const started = new Started(spawn('sh', ['-c', command], { cwd: this.folder, env, detached: true }));
    this.started.push(started);
    return started;
  }
}

/** The actions that the page describes in prose, keyed by a word of the step's heading. */
const PROSE: Readonly<Record<string, (up: Started, reader: Reader) => Promise<void>>> = {
  async Kill(up) {
    const [, id] = await up.sees(/worker (w\d) .*SIGKILL/, 'stderr');
    await up.sees(new RegExp(`role=cluster .*ready role=worker id=${id} `, 's'));
  },
  async dashboard(up) {
    const [, url = ''] = await up.sees(/role=cluster .* dashboard=(\S+)/);
    expect(await (await fetch(url)).text()).to.include('dashboard/page.js');
    const { body } = await fetch(new URL('dashboard/live', url));
    let events = '';
    const hasCluster = (): boolean => ['d3', 'w3', 'primes.count'].every((name) => events.includes(`"${name}"`));
    for await (const chunk of body ?? []) {
      events += Buffer.from(chunk).toString();
      if (hasCluster()) break;
    }
    expect(hasCluster(), events).to.equal(true);
  },
  async Stop(up, reader) {
    const [, url = ''] = await up.sees(/role=cluster .* dashboard=(\S+)/);
    await reader.signal(up, 'SIGINT');
    expect(await fetch(url).catch(() => 'refused')).to.equal('refused');
  },
};

describe('the tutorial', function () {
  this.timeout(300_000);
  const steps = readSteps();
  let reader: Reader;

  before(() => {
    reader = new Reader();
    const unused = Object.keys(PROSE).filter((word) => !steps.some(({ heading }) => heading.includes(word)));
    expect(unused).to.deep.equal([]);
  });

  after(() => reader.close());

  for (const { heading, blocks } of steps) {
    it(heading, async () => {
      const check = Object.entries(PROSE).find(([word]) => heading.includes(word))?.[1];
      expect(blocks.length > 0 || check !== undefined, 'the step has something to check').to.equal(true);
      for (const block of blocks) await reader.follow(block);
      await check?.(reader.up ?? expect.fail('the cluster was not started'), reader);
    });
  }
});
