/**
 * Follows a page of the book: saves its files, runs its commands and expects its outputs. Two things differ from a reader's run. The
 * packages are linked instead of installed (`test/process/package` covers installation), and the directors use free ports.
 */
import { spawn } from 'node:child_process';
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { temporaryDirectory } from '../../support/certs.js';
import { PROJECT_ROOT } from '../../unit/project/project-root.js';
import { expectExit } from '../cli/exit.js';
import { Started, UNDER_TEST } from '../cli/flotilla.js';

const PAGE_ADDRESS = '127.0.0.1:7401';
/** These only report the cluster's state, which may need time to settle. */
const REPEATABLE = /^npx flotilla (?:members|status)$/;
const RETRY_MS = 90_000;

export interface Block {
  readonly language: string;
  readonly text: string;
}

/** The reader's terminals: `up`, a director and a worker each run in their own, and everything else in one more. */
export class Reader {
  up: Started | undefined;
  private readonly started: Started[] = [];
  private folder = temporaryDirectory();
  private address = PAGE_ADDRESS;
  private last = { command: '', output: '' };

  async follow({ language, text }: Block): Promise<void> {
    const local = text.replaceAll(PAGE_ADDRESS, this.address);
    if (['js', 'ts'].includes(language)) writeFileSync(join(this.folder, /^\/\/ (\S+)\n/.exec(text)?.[1] ?? ''), local);
    else if (language === 'sh') for (const line of text.split('\n')) await this.enter(line);
    else if (language === 'text') await this.expectOutput(local);
    else throw new Error(`the page has a block of ${language}, which this test cannot follow`);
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

  private async enter(line: string): Promise<void> {
    // An earlier line of the same block may have started the director.
    const command = line.replaceAll(PAGE_ADDRESS, this.address);
    if (command.startsWith('npm install ')) this.linkPackages();
    else if (command.startsWith('# ')) await this.expectOutput(command.slice(2));
    else if (command.startsWith('npx flotilla up ')) await this.startCluster(command);
    else if (/^npx flotilla (?:director|worker) /.test(command)) await this.startNode(command);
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

  private linkPackages(): void {
    const bin = join(this.folder, 'node_modules/.bin');
    mkdirSync(bin, { recursive: true });
    symlinkSync(UNDER_TEST.dir, join(this.folder, 'node_modules/flotilla-rpc'));
    for (const path of ['node_modules/valibot', 'node_modules/@types', 'node_modules/tsx', 'node_modules/.bin/tsx']) {
      symlinkSync(join(PROJECT_ROOT, path), join(this.folder, path));
    }
    const script = `#!/bin/sh\nexec "${process.execPath}" "${UNDER_TEST.main}" "$@"\n`;
    writeFileSync(join(bin, 'flotilla'), script, { mode: 0o755 });
  }

  private async startCluster(command: string): Promise<void> {
    this.up = this.start(`${command} --listen 127.0.0.1:0`);
    await this.up.sees(/role=cluster .*\n/);
    this.address = (await this.up.sees(/ id=d1 address=(\S+)/))[1] ?? '';
    this.last = { command, output: this.up.stdout };
  }

  private async startNode(command: string): Promise<void> {
    const node = this.start(command.replace(`--listen ${PAGE_ADDRESS}`, '--listen 127.0.0.1:0'));
    const [, role, address = ''] = await node.sees(/ready role=(\w+) .*?address=(\S+).*\n/);
    if (role === 'director') this.address = address;
    this.last = { command, output: node.stdout };
  }

  private async run(command: string): Promise<string> {
    const { code, stdout, stderr } = await this.start(command).ended;
    if (!REPEATABLE.test(command)) expect(code, `${command} printed:\n${stdout}${stderr}`).to.equal(0);
    return stdout;
  }

  start(command: string): Started {
    const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith('npm_'));
    const npm = { npm_config_offline: 'true', npm_config_update_notifier: 'false' };
    const env = { ...Object.fromEntries(inherited), ...npm, FLOTILLA_CONNECT: this.address };
    const started = new Started(spawn('sh', ['-c', command], { cwd: this.folder, env, detached: true }));
    this.started.push(started);
    return started;
  }
}

export function codeBlocksIn(markdown: string): Block[] {
  return [...markdown.matchAll(/^```(\w+)\n(.*?)\n```$/gms)].map(([, language = '', text = '']) => ({
    language,
    text,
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
