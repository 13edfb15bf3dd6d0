import { expect } from 'chai';
import { LIMITS } from '../../../src/base/index.js';
import { type BufferAccount, BufferBudget } from '../../../src/transport/buffer-budget.js';

describe('the memory that the connections of a node hold for their peers', () => {
  let budget: BufferBudget;
  let closed: string[];

  beforeEach(() => {
    budget = new BufferBudget(1_000);
    closed = [];
  });

  function open(name: string, fingerprint: string): BufferAccount {
    return budget.open({ peer: { fingerprint }, refuse: () => closed.push(name) });
  }

  it('is freed by closing the largest connection of the peer that holds the most', () => {
    const honest = open('honest', 'a');
    const [small, large] = [open('small', 'b'), open('large', 'b')];
    honest.change(450);
    small.change(200);
    large.change(300);
    expect(closed).to.deep.equal([]);
    large.change(51);
    expect(closed, 'although the honest connection is larger').to.deep.equal(['large']);
    expect(budget.usedBytes).to.equal(650);
  });

  it('counts what is freed, and nothing after the end of a connection', () => {
    const account = open('one', 'a');
    account.change(900);
    account.change(-800);
    expect(budget.usedBytes).to.equal(100);
    account.close();
    account.change(500);
    account.close();
    expect(budget.usedBytes).to.equal(0);
    expect(account.keep(1)).to.equal(false);
  });

  it('holds at most `reassemblyBytesMax` of partly received messages from one connection', () => {
    budget = new BufferBudget(4 * LIMITS.reassemblyBytesMax);
    const account = open('one', 'a');
    expect(account.keep(LIMITS.reassemblyBytesMax)).to.equal(true);
    expect(account.keep(1)).to.equal(false);
    expect(account.keep(-1)).to.equal(true);
    expect(account.keep(1)).to.equal(true);
    expect(closed).to.deep.equal([]);
  });

  it('shares the room for sending among certificates, not connections', () => {
    const [first, second, other] = [open('first', 'a'), open('second', 'a'), open('other', 'b')];
    first.changeUnsent(320);
    expect([second.hasRoomToSend(10), second.hasRoomToReceive(10), other.hasRoomToSend(10)]).to.deep.equal([
      false,
      true,
      true,
    ]);
    first.close();
    expect(second.hasRoomToSend(10)).to.equal(true);
  });

  it('has room for others while a peer hoards it, whose connection is then closed', () => {
    const [hoarder, honest] = [open('hoarder', 'a'), open('honest', 'b')];
    hoarder.change(990);
    expect([hoarder.hasRoomToSend(1), honest.hasRoomToSend(100)]).to.deep.equal([false, true]);
    honest.changeUnsent(100);
    expect(closed).to.deep.equal(['hoarder']);
  });

  it('closes a connection that alone holds too much', () => {
    open('one', 'a').change(1_001);
    expect(closed).to.deep.equal(['one']);
    expect(budget.usedBytes).to.equal(0);
  });

  it('includes the messages of in-flight calls, of which no peer gets more than is left for others', () => {
    const reader = open('reader', 'a');
    expect(budget.take('b', 375)).to.equal(true);
    expect(budget.take('b', 1), 'more than half of 750').to.equal(false);
    expect(budget.take('c', 187)).to.equal(true);
    reader.change(430);
    expect(closed).to.deep.equal([]);
    reader.change(10);
    expect(closed).to.deep.equal(['reader']);
    budget.give('b', 375);
    expect(budget.take('a', 280)).to.equal(true);
  });

  it('closes connections of the peer that holds the most, counting its in-flight calls', () => {
    const [honest, greedy] = [open('honest', 'a'), open('greedy', 'b')];
    honest.change(350);
    greedy.change(280);
    expect(budget.take('b', 370)).to.equal(true);
    honest.change(1);
    expect(closed).to.deep.equal(['greedy']);
  });
});
