import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, mkdtempSync, openSync, rmSync } from 'node:fs';
import { Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { expect } from 'chai';
import { skip } from '../../support/skip.js';

const PROGRAM = fileURLToPath(new URL('output-program.js', import.meta.url));

describe('the output of a process', () => {
  const children: ChildProcess[] = [];
  before(function () {
    if (process.platform !== 'linux') skip(this, 'needs /dev/full and pipes that do not block');
  });
  afterEach(() => {
    for (const child of children.splice(0)) child.kill('SIGKILL');
  });

  /** Resolves when the program has printed all lines, none of which has been read. */
  async function start(writer: string, count: number, end: string, output: 'pipe' | number = 'pipe', length = 16_000) {
    const args = ['--expose-gc', PROGRAM, writer, String(count), end, String(length)];
    const started = spawn(process.execPath, args, { stdio: ['pipe', 'pipe', output] });
    children.push(started);
    const exited = once(started, 'exit').then(([code, signal]) => code ?? signal);
    const cost: { dropped: number; bufferBytes: number } = JSON.parse(String(await once(started.stdout!, 'data')));
    return { stdin: started.stdin!, stderr: started.stderr as Readable, exited, ...cost };
  }

  /** A real pipe, as shells and containers use. The `pipe` of `spawn` is a socket. */
  function openPipe() {
    const folder = mkdtempSync(join(tmpdir(), 'flotilla-output-'));
    const path = join(folder, 'pipe');
    execFileSync('mkfifo', [path]);
    const fd = openSync(path, 'r+');
    rmSync(folder, { recursive: true });
    return fd;
  }

  const numbersIn = (output: string) => [...output.matchAll(/line (\d+) x{16000}\n/g)].map(([, line]) => Number(line));
  const upTo = (count: number) => Array.from({ length: count }, (_, line) => line);

  for (const writer of ['logger', 'console']) {
    for (const end of ['exit', 'throw']) {
      it(`of the ${writer} is complete and in order after an ${end === 'exit' ? 'exit' : 'exception'}`, async () => {
        const { stderr, dropped } = await start(writer, 100, end);
        expect(numbersIn(await text(stderr))).to.deep.equal(upTo(100));
        expect(dropped).to.equal(0);
      });
    }
  }

  it('drops whole lines beyond its buffer except the last, and reports how many when the reader is back', async () => {
    const { stdin, stderr, dropped } = await start('console', 1_200, 'wait');
    let output = '';
    for await (const chunk of stderr) {
      output += chunk;
      if (String(chunk).endsWith('not read\n')) stdin.end();
    }
    expect(dropped).to.be.within(1, 200);
    expect(numbersIn(output)).to.deep.equal([...upTo(1_199 - dropped), 1_199]);
    expect(output.match(/^flotilla: .*/gm)).to.deep.equal([
      `flotilla: ${dropped} lines were dropped: the output was not read`,
    ]);
  });

  it('keeps short lines in little more memory than their size', async () => {
    const { dropped, bufferBytes } = await start('console', 20_000, 'wait', 'pipe', 10);
    expect(dropped).to.equal(0);
    expect(bufferBytes).to.be.below(4 * 2 ** 20);
  });

  it('does not mix its lines with those of another process that waits for the same pipe', async () => {
    const fd = openPipe();
    await Promise.all([1, 2].map(() => start('console', 2_000, 'wait', fd, 500)));
    const pipe = new Socket({ fd });
    const lines: string[] = [];
    for await (const line of createInterface(pipe)) if (lines.push(line) === 2 * 2_001) break;
    pipe.destroy();
    expect(lines.filter((line) => !/^line \d+ x{500}$|^[^x]* started$/.test(line))).to.deep.equal([]);
  });

  it('does not prevent the exit if it is never read', async () => {
    expect(await (await start('logger', 100, 'exit')).exited).to.equal(3);
  });

  it('does not prevent the exit if its socket becomes blocking between two writes', async () => {
    expect(await (await start('logger', 100, 'share-in-sleep')).exited).to.equal(3);
  });

  it('does not prevent the exit if its pipe becomes blocking at the moment of a write', async () => {
    const fd = openPipe();
    expect(await (await start('logger', 100, 'share-before-write', fd)).exited).to.equal(3);
    closeSync(fd);
  });

  it('does not prevent the watchdog from ending the process', async () => {
    expect(await (await start('logger', 100, 'hang')).exited).to.equal('SIGKILL');
  });

  it('may go to a full disk', async () => {
    expect(await (await start('console', 100, 'exit', openSync('/dev/full', 'w'))).exited).to.equal(3);
  });

  it('may lose its reader', async () => {
    const { stdin, stderr, exited } = await start('console', 100, 'wait');
    stderr.destroy();
    stdin.end();
    expect(await exited).to.equal(0);
  });
});
