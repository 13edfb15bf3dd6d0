/** The webhook recipes of `book/src/guide/jobs.md`. */
import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect } from 'chai';
import { acceptWebhook, Payments, sendWebhook, Webhooks, webhooks } from '../../../examples/jobs/webhooks.js';
import { Cluster, type ClusterClient, implement, silentLogger } from '../../../src/index.js';
import { jobs } from '../../../src/jobs/index.js';

describe('the webhook recipes', () => {
  const recorded: string[] = [];
  let cluster: Cluster;
  let client: ClusterClient;

  before(async () => {
    const payments = implement(Payments, { record: ({ id }) => void recorded.push(id) });
    cluster = await Cluster.local({ workers: 1, services: [webhooks, payments], logger: silentLogger });
    client = await cluster.client();
  });

  after(() => cluster.close());

  /** Sends an event twice, to a receiver that answers its first request with `answerFirst` and later ones with 204. */
  async function deliver(id: string, answerFirst: (response: ServerResponse) => void) {
    const keys: unknown[] = [];
    await using server = createServer((request, response) => {
      keys.push(request.headers['idempotency-key']);
      response.setHeader('connection', 'close');
      if (keys.length === 1) answerFirst(response);
      else response.writeHead(204).end();
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const receiver = { id: 'acme', url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/` };
    await sendWebhook(client, receiver, { id, type: 'paid' });
    const job = await sendWebhook(client, receiver, { id, type: 'paid' });
    const outcome = await job.result().catch((error: Error) => error.message);
    const [first, second] = (await job.status())?.attempts ?? [];
    return { outcome, keys, pauseMs: first && second && second.startedAtMs - first.endedAtMs };
  }

  it('retry a transient failure with the same key, after the backoff or Retry-After', async () => {
    const [broken, down, limited, eager] = await Promise.all([
      deliver('broken', (response) => response.destroy()),
      deliver('down', (response) => response.writeHead(503).end()),
      deliver('limited', (response) => response.writeHead(429, { 'retry-after': '2' }).end()),
      deliver('eager', (response) => response.writeHead(429, { 'retry-after': '0.01' }).end()),
    ]);
    expect(broken).to.deep.include({ outcome: 204, keys: ['broken', 'broken'] });
    expect(down).to.deep.include({ outcome: 204, keys: ['down', 'down'] });
    expect(limited).to.deep.include({ outcome: 204, keys: ['limited', 'limited'] });
    expect(down.pauseMs).to.be.at.least(1_000);
    expect(eager.pauseMs).to.be.at.least(1_000);
    expect(limited.pauseMs).to.be.at.least(2_000);
  });

  it('neither retry a rejection nor follow a redirect', async () => {
    for (const status of [410, 307]) {
      const delivery = await deliver(`e${status}`, (response) => response.writeHead(status, { location: '/' }).end());
      expect(delivery).to.deep.include({ outcome: `the receiver answered ${status}`, keys: [`e${status}`] });
    }
  });

  it('keep a delivered job in less than the 800 bytes that the sizing example assumes', async () => {
    const usedBytes = async () =>
      (await jobs(client).queues()).find(({ method }) => method === `${Webhooks.name}.deliver`)?.bytes ?? 0;
    const before = await usedBytes();
    await deliver(crypto.randomUUID(), (response) => response.writeHead(204).end());
    expect((await usedBytes()) - before).to.be.within(600, 800);
  });

  it('process an incoming event once, whether its copies arrive together or later', async () => {
    const event = { id: 'incoming', type: 'paid' };
    const clients = [client, await cluster.client()];
    expect(await Promise.all(clients.map((each) => acceptWebhook(each, event)))).to.have.members([202, 200]);
    await jobs(client).service(Payments).record.get(event.id).result();
    expect(await acceptWebhook(client, event)).to.equal(200);
    expect(await acceptWebhook(client, { ...event, id: '' })).to.equal(400);
    expect(await acceptWebhook(client, { ...event, id: 'x'.repeat(257) })).to.equal(400);
    expect(await acceptWebhook(client, { id: 'large', type: 'x'.repeat(600_000) })).to.equal(413);
    expect(recorded).to.deep.equal([event.id]);
  });
});
