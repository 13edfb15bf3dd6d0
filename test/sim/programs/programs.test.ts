import { expect } from 'chai';
import { Prng } from '../../../src/base/index.js';
import { generateProgram } from './generate.js';
import { INVARIANTS } from './invariants.js';
import { ACTOR_KINDS, ENDINGS, type Script, SERVICE_KINDS } from './program.js';
import { simulateProgram } from './simulate.js';

const SEED = Number(process.env.SEED ?? 5);
const KINDS = [...SERVICE_KINDS, ...ACTOR_KINDS];

describe('generated programs', () => {
  const programs = Array.from({ length: 200 }, (_, seed) => generateProgram(new Prng(`program ${seed}`)));
  const scripts = programs.flatMap((program) => program.scripts).flatMap(withNested);

  it('nest every kind of call in every other, and pass its errors on', () => {
    const passing = scripts.filter(({ catches }) => !catches);
    const pairs = passing.flatMap(({ method, nested }) => nested.map((inner) => `${method.kind} ${inner.method.kind}`));
    expect([...new Set(pairs)]).to.have.members(KINDS.flatMap((outer) => KINDS.map((inner) => `${outer} ${inner}`)));
  });

  it('end every kind of call in every way, whether it is idempotent or not', () => {
    const found = scripts.map(({ method, ending }) => `${method.kind} ${ending} ${method.isIdempotent}`);
    const all = KINDS.flatMap((kind) => ENDINGS.flatMap((end) => [`${kind} ${end} true`, `${kind} ${end} false`]));
    expect([...new Set(found)]).to.have.members(all);
  });

  it(`keep every invariant through a deploy, a suspend and a denial, for seed ${SEED}`, async () => {
    const { calls } = await simulateProgram(SEED, { kinds: ['deploy', 'suspend', 'denial'] });
    for (const { name, covers } of INVARIANTS) expect(calls.filter(covers), name).not.to.be.empty;
  });
});

function withNested(script: Script): Script[] {
  return [script, ...script.nested.flatMap(withNested)];
}
