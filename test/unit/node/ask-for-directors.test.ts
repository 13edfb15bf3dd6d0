import { expect } from 'chai';
import { Prng, RpcError } from '../../../src/base/index.js';
import { type AskNode, askForDirectors } from '../../../src/node/service.js';

describe('the question where directors are', () => {
  const random = new Prng('ask');
  const naming =
    (directors: unknown): AskNode =>
    async () => ({ directors });

  it('takes the answers of two nodes together, and leaves out those that fail', async () => {
    const silent: AskNode = async () => {
      throw RpcError.of('DEADLINE', 'no answer');
    };
    expect(await askForDirectors([naming(['a:1', 'b:2']), naming(['b:2', 'c:3'])], random)).to.have.members([
      ...['a:1', 'b:2', 'c:3'],
    ]);
    expect(await askForDirectors([silent, naming(['a:1'])], random)).to.deep.equal(['a:1']);
    expect(await askForDirectors([], random)).to.deep.equal([]);
  });

  it('takes few addresses from one node, and nothing but texts', async () => {
    const many = Array.from({ length: 10_000 }, (_, at) => `10.0.0.1:${at}`);
    expect(await askForDirectors([naming(many)], random)).to.have.length(16);
    expect(await askForDirectors([naming([7, 'a:1', null])], random)).to.deep.equal(['a:1']);
    expect(await askForDirectors([naming('a:1')], random)).to.deep.equal([]);
  });
});
