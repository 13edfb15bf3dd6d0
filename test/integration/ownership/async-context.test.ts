import { expect } from 'chai';
import { serviceClient } from '../../../src/rpc/index.js';
import { collect, MemoryWorld } from '../rpc/world.js';
import { Account, account, user } from './context-handlers.js';

describe('what a handler stores with enterWith', () => {
  const world = new MemoryWorld();
  after(() => world.close().finally(() => user.disable()));

  it('reaches no call that arrives with it or after it', async () => {
    world.serve(account);
    const client = serviceClient(Account, world.channel());
    for (const round of ['first', 'second']) {
      const calls = [
        client.unary(0),
        client.unary(0),
        client.batch(0),
        client.clientStream([0]),
        collect(client.serverStream(0)),
        collect(client.bidiStream([0])),
      ];
      expect((await world.run(Promise.all(calls))).flat(), round).to.deep.equal(calls.map(() => 'nobody'));
    }
  });
});
