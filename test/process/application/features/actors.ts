import { expect } from 'chai';
import { Ledger, Ledger2 } from '../definitions.js';
import { CONNECTION_LOSSES } from '../events.js';
import { type Feature, PATIENT } from '../history.js';

/**
 * Every acknowledged save survives at its position, a failed call leaves no trace, and a deploy fails no call, including
 * calls of the method that it adds.
 */
export const actors: Feature = async ({ client, history, deployment }) => {
  const mayFailIn = [...CONNECTION_LOSSES, 'no-directors'] as const;
  const ledgers = ['a', 'b', 'c', 'd', 'e', 'f'].map((key) => {
    const ledger = Ledger.at(client, key);
    void history.follow('actor subscription', ledger.follow({ after: 0 }, { signal: history.stopped }));
    history.repeat('actor call that throws', [], () =>
      ledger.spoil(undefined, PATIENT).then(
        () => Promise.reject(new Error('the call succeeded')),
        (error) => error.message.includes('spoiled') || Promise.reject(error),
      ),
    );
    const appends = history.repeat('actor call', mayFailIn, async (id) => {
      if (deployment.codeVersion === 2) await Ledger2.at(client, key).size(undefined, PATIENT);
      return await ledger.append(id, PATIENT);
    });
    return { ledger, appends };
  });
  return async () => {
    for (const { ledger, appends } of ledgers) {
      const entries = await ledger.entries(undefined, PATIENT);
      const possible = appends.filter(({ error }) => error?.maybeExecuted !== false).map(({ id }) => id);
      expect(
        entries.filter((entry) => !possible.includes(entry)),
        'entries of failed calls',
      ).to.deep.equal([]);
      expect(new Set(entries).size, 'distinct entries').to.equal(entries.length);
      for (const { id, result } of appends) if (result !== undefined) expect(entries[result - 1]).to.equal(id);
    }
  };
};
