import { expect } from 'chai';
import { checkWorkerTags, workerWeight } from '../../../src/registry/index.js';
import { Worker } from '../../../src/worker/index.js';

describe('the tag weight', () => {
  it('is the worker’s weight, 1 when there is none', () => {
    expect(workerWeight({})).to.equal(1);
    expect(workerWeight({ weight: '4' })).to.equal(4);
    expect(workerWeight({ weight: '0.01' })).to.equal(0.01);
    expect(workerWeight({ weight: '1000' })).to.equal(1_000);
  });

  for (const weight of ['', '0', '-1', '0.001', '1001', '1e3', 'NaN', 'Infinity', ' 2', '2x', '1'.repeat(40)]) {
    it(`counts as 1 at a client when it is ${JSON.stringify(weight)}, and is rejected at the worker`, () => {
      expect(workerWeight({ weight })).to.equal(1);
      expect(() => checkWorkerTags({ weight }))
        .to.throw('tag weight is')
        .with.property('code', 'OPTION_INVALID');
    });
  }

  it('is checked before a worker opens anything', async () => {
    const tls = { ca: '', cert: '', key: '' };
    const options = { join: '127.0.0.1:1', tls, services: [], tags: { weight: 'much' } };
    const failure = await Worker.start(options).catch((error: unknown) => error);
    expect(failure).to.have.property('message', 'tag weight is "much"; allowed: a number from 0.01 to 1000');
  });

  it('is accepted when it is valid or missing', () => {
    expect(() => checkWorkerTags({ weight: '2.5' })).not.to.throw();
    expect(() => checkWorkerTags({ zone: 'a' })).not.to.throw();
  });
});

describe('the tags of a worker', () => {
  it('are rejected beyond a limit, with the given number', () => {
    const many = (count: number) => Object.fromEntries(Array.from({ length: count }, (_, n) => [`t${n}`, '']));
    checkWorkerTags({ ...many(30), ['n'.repeat(128)]: 'v'.repeat(256) });
    expect(() => checkWorkerTags(many(32))).to.throw('there are 32 tags; at most 31');
    expect(() => checkWorkerTags({ ['n'.repeat(129)]: '' })).to.throw('has 129 characters; allowed: 1..128');
    expect(() => checkWorkerTags({ note: 'v'.repeat(257) })).to.throw('tag note has 257 characters; at most 256');
  });

  it('are rejected in another form than an object of strings', () => {
    expect(() => checkWorkerTags({ gpu: true } as never)).to.throw('tag gpu is of type boolean');
    for (const tags of ['zone=a', ['zone=a'], new Map([['zone', 'a']])]) {
      expect(() => checkWorkerTags(tags as never)).to.throw('option tags is not an object');
    }
  });
});
