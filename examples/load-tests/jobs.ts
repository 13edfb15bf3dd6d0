/** Submits a durable job and waits for its result, so an iteration lasts from the submit to the result. */
import assert from 'node:assert';
import type { ClusterClient } from 'flotilla-rpc';
import { jobs } from 'flotilla-rpc/jobs';
import { Shop } from './service.js';

export default async function order(client: ClusterClient, { iteration }: { iteration: number }): Promise<void> {
  const job = await jobs(client).service(Shop).invoice({ order: iteration });
  assert.strictEqual(await job.result(), `invoice-${iteration}.pdf`);
}
