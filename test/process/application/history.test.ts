import { expect } from 'chai';
import { RpcError } from '../../../src/index.js';
import { History } from './history.js';

describe('the history of the application test', () => {
  it('excuses a lost connection during a listed event, but no crash', async () => {
    const history = new History();
    history.event = 'kill';
    const lost = RpcError.of('CONNECTION_LOST', 'cut');
    history.repeat('listed', ['kill'], () => Promise.reject(lost));
    history.repeat('unlisted', ['deploy'], () => Promise.reject(lost));
    history.repeat('client', ['kill'], () => Promise.reject(new TypeError('a bug')));
    history.repeat('handler', ['kill'], () => Promise.reject(RpcError.of('HANDLER_FAILED', 'a bug')));
    await history.stop();
    expect(history.violations.map((line) => line.split(': ')[1])).to.deep.equal(['unlisted', 'client', 'handler']);
  });
});
