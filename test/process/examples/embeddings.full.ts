import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { expect } from 'chai';
import { installEmbeddings } from '../../../benches/systems/embeddings/install.js';
import { createClient, defineService, type GatewayError, unary } from '../../../src/entries/browser.js';
import { temporaryDirectory } from '../../support/certs.js';
import { skip } from '../../support/skip.js';
import { smokeRows } from '../benches/run-bench.js';
import { endPrograms, Program } from './program.js';

const Embeddings = defineService('embeddings', { embed: unary<string, Float32Array>() });
const CAT = 'A cat sits on the mat.';
const PARAGRAPH = 'The ships left the harbour at dawn. '.repeat(6);

function similarity(a: Float32Array, b: Float32Array): number {
  return a.reduce((sum, value, at) => sum + value * b[at]!, 0);
}

function outcomeOf(call: Promise<unknown>): Promise<string> {
  return call.then(
    () => 'OK',
    ({ code }: GatewayError) => code,
  );
}

describe('the embeddings example', () => {
  let program: Program;
  let url: string;
  let cat: Float32Array;

  function embed(text: string, token = 'token-a', timeoutMs = 150_000): Promise<Float32Array> {
    const client = createClient({ url, timeoutMs, headers: { authorization: `Bearer ${token}` } });
    return client.service(Embeddings).embed(text);
  }

  function modelPid(): number {
    return Number(execFileSync('pgrep', ['-n', '-P', String(program.pid), '-f', 'handler-main'], { encoding: 'utf8' }));
  }

  before(async function () {
    if (process.env.EMBEDDINGS_MODULES === undefined)
      skip(this, 'EMBEDDINGS_MODULES is not set: export $(.ci/tool embeddings)');
    const folder = temporaryDirectory();
    installEmbeddings(folder);
    // It may download the model, so it needs all certificate authorities.
    program = new Program(join(folder, 'main'), ['0'], { env: process.env });
    [url] = await program.until(/http:\/\/127\.0\.0\.1:\d+(?=\/embeddings)/);
    cat = await embed(CAT);
  });
  after(endPrograms);

  it('gives each concurrent caller the vector of its own text, and rejects only the invalid calls', async () => {
    const texts = ['A kitten lies on the rug.', CAT, 'Interest rates rose in March.'];
    const rejected = Promise.all([embed(''), embed(CAT, 'unknown')].map(outcomeOf));
    const vectors = await Promise.all(Array.from({ length: 30 }, (_, at) => embed(texts[at % 3]!)));
    expect(await rejected).to.deep.equal(['INVALID_ARGUMENT', 'UNAUTHENTICATED']);
    for (const [at, vector] of vectors.entries()) {
      const [min, max] = [
        [0.4, 0.9],
        [0.999, 1.001],
        [-0.2, 0.2],
      ][at % 3]!;
      expect(vector).to.be.instanceOf(Float32Array).with.length(384);
      expect(similarity(vector, cat)).to.be.within(min!, max!);
    }
  });

  it('answers one tenant during the backlog of another', async () => {
    let answered = 0;
    const backlog = Array.from({ length: 256 }, () => embed(PARAGRAPH).then(() => answered++));
    await backlog[40];
    await embed(CAT, 'token-b');
    // In arrival order, it would be in the last batch of 32.
    expect(answered).to.be.below(256 - 32);
    await Promise.all(backlog);
  });

  it('keeps serving after calls have missed their deadlines during inference', async () => {
    for (let round = 0; round < 3; round++) {
      const late = Array.from({ length: 32 }, () => outcomeOf(embed('a, '.repeat(600), 'token-a', 200)));
      // Once calls have missed their deadlines, all calls of a later round may be shed instead.
      const failures = round === 0 ? ['DEADLINE_EXCEEDED'] : ['DEADLINE_EXCEEDED', 'UNAVAILABLE'];
      expect(await Promise.all(late)).to.include.oneOf(failures);
      expect(similarity(await embed(CAT), cat)).to.be.closeTo(1, 0.001);
    }
  });

  it('replaces a process that hangs past a deadline', async () => {
    const pid = modelPid();
    process.kill(pid, 'SIGSTOP');
    expect(await outcomeOf(embed(CAT, 'token-a', 2_000))).to.equal('DEADLINE_EXCEEDED');
    expect(similarity(await embed(CAT), cat)).to.be.closeTo(1, 0.001);
    expect(modelPid()).not.to.equal(pid);
  });

  it('loses at most one batch when its process is killed', async () => {
    const pid = modelPid();
    const calls = Array.from({ length: 100 }, () => outcomeOf(embed(PARAGRAPH)));
    await Promise.race(calls);
    process.kill(pid, 'SIGKILL');
    const failures = (await Promise.all(calls)).filter((outcome) => outcome !== 'OK');
    expect(failures.length).to.be.at.most(32);
    for (const failure of failures) expect(failure).to.equal('INTERNAL');
    expect(similarity(await embed(CAT), cat)).to.be.closeTo(1, 0.001);
    expect(modelPid()).not.to.equal(pid);
  });

  it('has a benchmark with and without batching', async () => {
    const { rows } = await smokeRows('embeddings', '--case', '64-callers');
    const rates = rows.filter(({ metric }) => metric === 'callsPerSecond');
    expect(rates.map(({ system }) => system)).to.deep.equal(['batched', 'unbatched', 'bare-model']);
    for (const { value } of rates) expect(value).to.be.above(0);
  });
});
