import { expect } from 'chai';
import { createGateway } from '../../../src/http/index.js';
import { Cluster, silentLogger } from '../../../src/index.js';
import { Mirror, mirror } from './mirror-handlers.js';

describe("a gateway on a worker's client", () => {
  it("shows a job to its user, and to neither another user nor a gateway with another certificate's id", async () => {
    await using cluster = await Cluster.local({
      workers: 0,
      services: [mirror],
      operators: ['nobody'],
      logger: silentLogger,
    });
    const worker = await cluster.addWorker();
    const warnings: string[] = [];
    const options = {
      services: [Mirror],
      jobs: ['mirror.look'],
      authenticate: ({ headers }: Request) => headers.get('x-user'),
      logger: { ...silentLogger, warn: (_fields: object, message: string) => void warnings.push(message) },
    };
    const [own, other] = [await worker.client(), await cluster.client()].map((client) =>
      createGateway(client, options),
    );
    const headers = { 'x-user': 'ann', 'content-type': 'application/json', prefer: 'respond-async' };
    const accepted = await own!(new Request('http://localhost/mirror/look', { method: 'POST', headers, body: '{}' }));
    const { path } = (await accepted.json()) as { path: string };
    const statusFor = async (gateway: typeof own, user: string) =>
      (await gateway!(new Request(`http://localhost${path}`, { headers: { 'x-user': user } }))).status;
    expect([await statusFor(own, 'ann'), await statusFor(own, 'bob'), await statusFor(other, 'ann')]).to.deep.equal([
      200, 404, 404,
    ]);
    expect(warnings.at(-1)).to.include('certificate id');
  });
});
