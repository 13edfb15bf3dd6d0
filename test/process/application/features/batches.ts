import { expect } from 'chai';
import { Model } from '../definitions.js';
import { type Feature, PATIENT } from '../history.js';

/** The calls of several tenants share batches in a child process. None fails, and each gets its own result. */
export const batches: Feature = async ({ client, history }) => {
  const { embed } = client.service(Model);
  const tenants = Array.from({ length: 6 }, (_, tenant) =>
    history.repeat('batched call', [], () => embed(tenant, { ...PATIENT, fairnessKey: `${tenant}` })),
  );
  return () => {
    for (const [tenant, calls] of tenants.entries())
      for (const { id, result } of calls) expect(result?.[0], id).to.equal(tenant);
    expect(
      tenants.flat().some(({ result }) => Number(result?.[1]) > 1),
      'calls share a batch',
    ).to.equal(true);
  };
};
