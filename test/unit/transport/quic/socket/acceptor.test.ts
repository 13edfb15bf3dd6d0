import { expect } from 'chai';
import * as fc from 'fast-check';
import {
  ALL_PER_S,
  RETRY_TOKEN_LIFE_MS,
  RetryTokens,
  SOURCE_PER_S,
  SourceBudget,
} from '../../../../../src/transport/quic/socket/acceptor.js';

const KEY = new Uint8Array(32).fill(1);
const ORIGINAL = Buffer.from('original id');
const ASSIGNED = Buffer.alloc(20, 9);
const NOW = 1_700_000_000_000;

function mint(tokens = new RetryTokens(KEY)): Buffer {
  return tokens.mint('192.0.2.7', 4433, ORIGINAL, ASSIGNED, NOW);
}

describe('RetryTokens', () => {
  const tokens = new RetryTokens(KEY);

  it('returns the original connection id to the client it was issued to', () => {
    expect(tokens.open(mint(), '192.0.2.7', 4433, ASSIGNED, NOW + 1)).to.deep.equal(ORIGINAL);
  });

  it('keeps connection ids of every allowed length', () => {
    for (let length = 0; length <= 20; length += 1) {
      const id = Buffer.alloc(length, length);
      const token = tokens.mint('::1', 1, id, ASSIGNED, NOW);
      expect(tokens.open(token, '::1', 1, ASSIGNED, NOW)).to.deep.equal(id);
    }
  });

  it('is invalid from another address or port, for another connection, or under another key', () => {
    const token = mint();
    expect(tokens.open(token, '192.0.2.8', 4433, ASSIGNED, NOW)).to.equal(undefined);
    expect(tokens.open(token, '192.0.2.7', 4434, ASSIGNED, NOW)).to.equal(undefined);
    expect(tokens.open(token, '192.0.2.7', 4433, Buffer.alloc(20, 8), NOW)).to.equal(undefined);
    expect(new RetryTokens(new Uint8Array(32).fill(2)).open(token, '192.0.2.7', 4433, ASSIGNED, NOW)).to.equal(
      undefined,
    );
  });

  it('expires', () => {
    const token = mint();
    expect(tokens.open(token, '192.0.2.7', 4433, ASSIGNED, NOW + RETRY_TOKEN_LIFE_MS)).to.deep.equal(ORIGINAL);
    expect(tokens.open(token, '192.0.2.7', 4433, ASSIGNED, NOW + RETRY_TOKEN_LIFE_MS + 1)).to.equal(undefined);
  });

  it('is rejected when any bit of it differs', () => {
    const token = mint();
    for (let bit = 0; bit < token.length * 8; bit += 1) {
      const changed = Buffer.from(token);
      changed[bit >> 3] = (changed[bit >> 3] ?? 0) ^ (1 << (bit & 7));
      expect(tokens.open(changed, '192.0.2.7', 4433, ASSIGNED, NOW), `bit ${bit}`).to.equal(undefined);
    }
  });

  it('rejects arbitrary bytes without throwing', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 200 }), (bytes) => {
        expect(tokens.open(Buffer.from(bytes), '192.0.2.7', 4433, ASSIGNED, NOW)).to.equal(undefined);
      }),
    );
  });
});

describe('the budget for datagrams that open no connection', () => {
  function attempts(budget: SourceBudget, host: string, nowMs: number, isRefunded = false): number {
    for (let count = 0; count < 2 * ALL_PER_S; count += 1) {
      if (!budget.admits(host, nowMs)) return count;
      budget.spend(host, nowMs);
      if (isRefunded) budget.refund(host);
    }
    return Number.POSITIVE_INFINITY;
  }

  it('is limited for each source, and refills over time', () => {
    const budget = new SourceBudget();
    expect(attempts(budget, 'a', 0)).to.equal(SOURCE_PER_S);
    expect(budget.admits('b', 0)).to.equal(true);
    expect(attempts(budget, 'a', 100)).to.equal(SOURCE_PER_S / 10);
    expect(attempts(budget, 'a', 60_000)).to.equal(SOURCE_PER_S);
  });

  it('is limited for all sources together, so that forged addresses gain little', () => {
    const budget = new SourceBudget();
    let count = 0;
    for (let i = 0; budget.admits(`forged ${i}`, 0); i += 1) {
      budget.spend(`forged ${i}`, 0);
      count += 1;
    }
    expect(count).to.equal(ALL_PER_S);
  });

  it('requires a Retry only from a source that floods, until the flood is over', () => {
    const budget = new SourceBudget();
    const requiresRetry = (host: string, nowMs: number) => budget.admits(host, nowMs) && budget.requiresRetry(host);
    budget.spend('a', 0);
    expect(requiresRetry('a', 0)).to.equal(false);
    attempts(budget, 'a', 0);
    expect([requiresRetry('b', 0), requiresRetry('a', 100), requiresRetry('a', 1_100)]).to.deep.equal([
      false,
      true,
      false,
    ]);
  });

  it('requires a Retry from all sources while many flood', () => {
    const budget = new SourceBudget();
    for (let i = 0; i < ALL_PER_S / 2; i += 1) budget.spend(`forged ${i}`, 0);
    expect(budget.requiresRetry('a')).to.equal(true);
  });

  it('is not used up by clients that answer their Retry', () => {
    expect(attempts(new SourceBudget(), 'a', 0, true)).to.equal(Number.POSITIVE_INFINITY);
  });
});
