import { expect } from 'chai';
import { expose, seedsUpTo } from '../../sim/mutant-seeds.js';
import { type Mutant, replace, violationOf } from '../../sim/mutation.js';

const product = { count: (): unknown => 1 };

function mutantWith(count: () => unknown): Mutant {
  return { name: 'miscounts', breaks: /count/, install: () => replace(product, 'count', count) };
}

/** Like the real product, it catches errors, so a crash looks like a violation. */
async function simulate(): Promise<void> {
  const count = await Promise.resolve().then(product.count).catch(String);
  if (count !== 1) throw new Error('the count is wrong');
}

function crash(): never {
  throw new TypeError('count is not a function');
}

function search(mutant: Mutant, run: () => Promise<unknown>): Promise<string> {
  return expose('example', mutant, seedsUpTo(2), run).then(() => 'detected', String);
}

describe('a mutant', () => {
  const miscounting = mutantWith(() => 2);

  it('is installed only while its simulation runs', async () => {
    expect(await violationOf(miscounting, simulate)).to.equal('Error: the count is wrong');
    await simulate();
  });

  it('is not detected if every seed passes', async () => {
    const harmless = mutantWith(() => 1);
    expect(await search(harmless, simulate)).to.include('breaks /count/ for none of 2 seeds');
  });

  it('is not detected by another invariant, and the search continues', async () => {
    const outcome = await search({ ...miscounting, breaks: /order holds/ }, simulate);
    expect(outcome).to.include('for none of 2 seeds').and.include('seed 2 fails with Error: the count is wrong');
  });

  it('is not detected by a TypeError whose message matches its invariant', async () => {
    expect(await search(miscounting, async () => crash())).to.include('crashes with TypeError');
  });

  for (const [how, count] of Object.entries({ throws: crash, 'rejects with': async () => crash() })) {
    it(`is not detected if it ${how} a TypeError that the product catches`, async () => {
      expect(await search(mutantWith(count), simulate)).to.include('crashes with TypeError');
    });
  }

  it('is not detected if the method that it replaces no longer exists', async () => {
    const outdated = { ...miscounting, install: () => replace(product, 'recount', () => 2) };
    expect(await search(outdated, simulate)).to.include('there is no recount any more');
  });
});
