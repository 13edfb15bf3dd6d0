import { expect } from 'chai';
import { machineMs } from '../../../benches/harness/child.js';
import { TokenSink } from '../../../benches/systems/application/token-sink.js';
import { TokenSource } from '../../../benches/systems/application/token-source.js';
import { dueMsOf, type OpenTokens, tokenOf } from '../../../benches/systems/application/tokens.js';

describe('the token streams of the application benchmark', () => {
  const streamsOf =
    (...indexes: number[]): OpenTokens =>
    async (_stream, onToken) => {
      for (const index of indexes) onToken(tokenOf(index));
    };
  const errorOf = (outcome: Promise<unknown>): Promise<string> => outcome.then(() => 'none', String);

  it('spreads the streams evenly over the interval between two tokens of one stream', () => {
    const schedule = { streams: 4, tokensPerSecond: 25, tokensPerStream: 2, startMs: 100 };
    expect([0, 1, 2, 3, 4].map((sequence) => dueMsOf(schedule, sequence))).to.deep.equal([100, 110, 120, 130, 140]);
  });

  it('delivers exactly the tokens of each schedule, and none before it is due', async () => {
    const source = new TokenSource();
    const sink = await TokenSink.open(async (stream, onToken) => {
      for await (const token of source.open(stream)) onToken(token);
    }, 5);
    for (const tokensPerStream of [2, 0, 3]) {
      const schedule = { streams: 5, tokensPerSecond: 100, tokensPerStream, startMs: machineMs() };
      await source.emit(schedule);
      await sink.waitFor(tokensPerStream);
      const { calls, latenciesMs = [] } = sink.take(schedule);
      expect(calls).to.equal(5 * tokensPerStream);
      expect(Math.min(...latenciesMs)).to.be.at.least(0);
    }
    source.end();
    await sink.close();
  });

  it('measures latency from the schedule, and counts a token that arrives after it as unanswered', async () => {
    const sink = await TokenSink.open(streamsOf(0, 1), 1);
    const burst = sink.take({ streams: 1, tokensPerSecond: 30, tokensPerStream: 1, startMs: machineMs() - 60_000 });
    expect(burst.latenciesMs?.[0]).to.be.above(30_000);
    expect(burst.answeredPercent).to.equal(0);
  });

  it('fails if a token is skipped or repeated', async () => {
    expect(await errorOf(TokenSink.open(streamsOf(0, 2), 1))).to.contain('token 2 instead of 1');
    expect(await errorOf(TokenSink.open(streamsOf(0, 1, 1), 1))).to.contain('token 1 instead of 2');
  });

  it('fails if the last tokens never arrive', async () => {
    const sink = await TokenSink.open(streamsOf(0, 1), 3, 5);
    expect(await errorOf(sink.waitFor(2))).to.contain('3 tokens did not arrive');
  });

  it('fails if more tokens arrive than were scheduled', async () => {
    const sink = await TokenSink.open(streamsOf(0, 1), 2);
    expect(await errorOf(sink.close())).to.contain('2 tokens arrived that were not scheduled');
  });

  it('fails with the error of a stream', async () => {
    expect(await errorOf(TokenSink.open(() => Promise.reject(new Error('reset')), 1))).to.contain('reset');
  });
});
