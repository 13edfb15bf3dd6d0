import { expect } from 'chai';
import { SharedAnswers } from '../../../src/observability/http-endpoint.js';
import { rejects } from '../../support/rejects.js';

describe('shared answers', () => {
  it('are computed once for all waiting callers, and again for later ones', async () => {
    const answers = new SharedAnswers<number>();
    let made = 0;
    const ask = (): Promise<number> => answers.get('count', () => ++made);
    const waiting = Array.from({ length: 1_000 }, ask);
    expect(new Set(await Promise.all(waiting))).to.deep.equal(new Set([1]));
    expect(await ask()).to.equal(2);
  });

  it('are computed sequentially, also after a failure', async () => {
    const answers = new SharedAnswers<string>();
    let isMaking = false;
    const make = async (text: string): Promise<string> => {
      expect(isMaking, 'another one is being made').to.equal(false);
      isMaking = true;
      await new Promise((resolve) => setImmediate(resolve));
      isMaking = false;
      if (text === 'bad') throw new Error('cannot be made');
      return text;
    };
    const bad = answers.get('bad', () => make('bad'));
    const good = answers.get('good', () => make('good'));
    await rejects(bad, /^cannot be made$/);
    expect(await good).to.equal('good');
  });
});
