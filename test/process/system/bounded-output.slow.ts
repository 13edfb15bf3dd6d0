import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { openSync } from 'node:fs';
import type { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { expect } from 'chai';
import { skip } from '../../support/skip.js';

const PROGRAM = fileURLToPath(new URL('output-program.js', import.meta.url));

describe('the output of a process', () => {
  let child: ChildProcess | undefined;
  before(function () {
    if (process.platform !== 'linux') skip(this, 'needs /dev/full and pipes that do not block');
  });
  afterEach(() => child?.kill('SIGKILL'));

  /** Resolves when the program has printed all lines, none of which has been read. */
  async function start(writer: string, count: number, end: string, output: 'pipe' | number = 'pipe') {
    const started = spawn(process.execPath, [PROGRAM, writer, String(count), end], { stdio: ['pipe', 'pipe', output] });
    child = started;
    const exited = once(started, 'exit').then(([code, signal]) => code ?? signal);
    const [dropped] = await once(started.stdout!, 'data');
    return { stdin: started.stdin!, stderr: started.stderr as Readable, exited, dropped: Number(String(dropped)) };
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

  it('drops whole lines beyond its buffer, and reports how many when the reader is back', async () => {
    const { stdin, stderr, dropped } = await start('console', 1_200, 'wait');
    let output = '';
    for await (const chunk of stderr) {
      output += chunk;
      if (String(chunk).endsWith('not read\n')) stdin.end();
    }
    expect(dropped).to.be.within(1, 200);
    expect(numbersIn(output)).to.deep.equal(upTo(1_200 - dropped));
    expect(output.match(/^flotilla: .*/gm)).to.deep.equal([
      `flotilla: ${dropped} lines were dropped: the output was not read`,
    ]);
  });

  it('does not prevent the exit if it is never read', async () => {
    expect(await (await start('logger', 100, 'exit')).exited).to.equal(3);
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
