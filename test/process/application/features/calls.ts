import { expect } from 'chai';
import { Work } from '../definitions.js';
import { CONNECTION_LOSSES } from '../events.js';
import { type Feature, PATIENT } from '../history.js';

/** Idempotent calls never fail. Others fail only with their connection, and run at most once. */
export const calls: Feature = async ({ client, history, deployment }) => {
  const work = client.service(Work);
  // There are more callers than slots, so that queued calls wait.
  const callers = (method: 'idempotent' | 'once' | 'queued' | 'queuedOnce', mayFailIn = CONNECTION_LOSSES) =>
    Array.from({ length: method.startsWith('queued') ? 6 : 2 }, () =>
      history.repeat(`${method} call`, mayFailIn, (id) => work[method](id, PATIENT)),
    );
  const idempotent = [...callers('idempotent', []), ...callers('queued', [])];
  const once = [...callers('once'), ...callers('queuedOnce')];
  return () => {
    const executions = new Map<string, number>();
    for (const id of deployment.executed()) executions.set(id, (executions.get(id) ?? 0) + 1);
    for (const { id, result, error } of [...idempotent, ...once].flat()) {
      if (error === undefined) expect([result, executions.has(id)]).to.deep.equal([id, true]);
    }
    for (const { id, error } of once.flat()) {
      expect(executions.get(id) ?? 0, `executions of ${id}`).to.be.at.most(error?.maybeExecuted === false ? 0 : 1);
    }
  };
};
