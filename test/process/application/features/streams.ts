import { expect } from 'chai';
import { Ledger, STREAM_LENGTH, Work } from '../definitions.js';
import { CONNECTION_LOSSES } from '../events.js';
import { type Feature, PATIENT } from '../history.js';

/** A drain cuts no stream, and a stream with `resume` survives everything. */
export const streams: Feature = async ({ client, history }) => {
  const work = client.service(Work);
  const finite = ['a', 'b', 'c', 'd'].flatMap((key) => {
    void history.follow('service subscription', work.ticks({ after: 0 }, { signal: history.stopped }));
    return [
      history.repeat('service stream', CONNECTION_LOSSES, () => collect(work.finite(undefined, PATIENT))),
      history.repeat('actor stream', [...CONNECTION_LOSSES, 'no-directors'], () =>
        collect(Ledger.at(client, key).finite(undefined, PATIENT)),
      ),
    ];
  });
  return () => {
    const whole = Array.from({ length: STREAM_LENGTH }, (_, at) => at + 1);
    for (const { id, result, error } of finite.flat()) if (error === undefined) expect(result, id).to.deep.equal(whole);
  };
};

async function collect(stream: AsyncIterable<number>): Promise<number[]> {
  const messages: number[] = [];
  for await (const message of stream) messages.push(message);
  return messages;
}
