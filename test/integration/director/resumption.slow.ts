import { readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import {
  ClusterClient,
  type Director,
  type DirectorOptions,
  formatAddress,
  silentLogger,
  Worker,
} from '../../../src/index.js';
import { until } from '../cluster/support.js';
import { Directors } from './directors.js';

/** The first sample, which is that of the main socket. */
function metric(node: Director, name: string): number {
  const { samples = [] } = node.metrics().find((each) => each.name === name) ?? {};
  return (samples as readonly { value: number }[])[0]!.value;
}

for (const protocol of ['quic', 'tcp'] as const) {
  describe(`a director that restarts, over ${protocol}`, () => {
    const common = { transport: { protocol }, logger: silentLogger };
    let world: Directors;
    let options: Partial<DirectorOptions>;
    let first: Director;
    const file = (): string => join(world.dataDir('d1'), 'resumption.json');

    beforeEach(async () => {
      world = new Directors();
      const tls = await world.tls('director', 'd1');
      first = await world.start('d1', { ...common, tls });
      options = { ...common, tls, listen: formatAddress(first.address) };
      await until(() => statSync(file(), { throwIfNoEntry: false }) !== undefined);
    });
    afterEach(() => world.close());

    it('resumes its connections to and from another director', async () => {
      await world.add(first, 'd2');
      await Promise.all(world.clients.map((client) => client.close()));
      const second = await world.start('d2', { ...common, join: formatAddress(first.address) });
      // The first tickets of a new director are older than its key.
      let director = first;
      for (let restart = 0; restart < 2; restart += 1) {
        await second.metadata.put('key', 'value', { timeoutMs: 60_000 });
        await second.membership();
        await until(() => readFileSync(file(), 'utf8').includes(formatAddress(second.address)));
        await director.close();
        director = await world.start('d1', options);
        await second.metadata.get('key', { timeoutMs: 60_000 });
        await until(() => ['opened', 'accepted'].every((kind) => metric(director, `connections_${kind}_total`) > 0));
      }
      expect(metric(director, 'handshakes_full_total')).to.equal(0);
      expect(metric(director, 'handshakes_resumed_ratio')).to.be.above(0).and.at.most(1);
      if (process.platform !== 'win32') expect(statSync(file()).mode & 0o077).to.equal(0);
    });

    it('resumes the connection of a worker', async () => {
      const tls = await world.tls('worker', 'w1');
      await using worker = await Worker.start({ ...common, tls, join: formatAddress(first.address), services: [] });
      await first.close();
      await until(() => !worker.registered);
      const before = worker.stats().endpoint;
      await world.start('d1', options);
      await until(() => worker.registered);
      expect(worker.stats().endpoint.handshakesResumed).to.be.above(before.handshakesResumed);
    });

    it('resumes the connection of a client', async () => {
      const tls = await world.tls('client', 'c1');
      await using client = await ClusterClient.connect({ ...common, tls, directors: formatAddress(first.address) });
      await client.metadata.get('key', { timeoutMs: 60_000 });
      await first.close();
      const second = await world.start('d1', options);
      await client.metadata.get('key', { timeoutMs: 60_000 });
      expect(metric(second, 'handshakes_resumed_ratio')).to.equal(1);
    });

    it('has no replaced key in its file', async () => {
      const { ticketKey } = JSON.parse(readFileSync(file(), 'utf8'));
      await (await world.adminAt(first)).rotateTicketKeys();
      await first.close();
      expect(readFileSync(file(), 'utf8')).not.to.include(ticketKey);
    });
  });
}
