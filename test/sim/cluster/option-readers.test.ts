import { expect } from 'chai';
import { Prng, silentLogger } from '../../../src/base/index.js';
import { assembleClient, commonParts } from '../../../src/client/assemble.js';
import { ClusterClient } from '../../../src/client/cluster-client.js';
import { type ClusterClientOptions, checkOptions as checkClient } from '../../../src/client/options.js';
import {
  bufferBytesMax,
  endpointSettings,
  OPTION_DOCS,
  type OptionRole,
  type Settings,
  schedulerSettings,
} from '../../../src/config/index.js';
import { directorDependencies } from '../../../src/director/dependencies.js';
import { Director } from '../../../src/director/director.js';
import { checkOptions as checkDirector } from '../../../src/director/options.js';
import { volatileStorage } from '../../../src/director/storage.js';
import { defineService, implement, unary } from '../../../src/rpc/index.js';
import { MemoryLogStore, MemorySnapshotStore } from '../../../src/storage/index.js';
import { createMemoryNetwork, SimulatedClock, testIdentity } from '../../../src/testing/index.js';
import type { MemoryEndpoint } from '../../../src/transport/memory/endpoint.js';
import { checkOptions as checkWorker, type WorkerOptions } from '../../../src/worker/options.js';
import { Worker } from '../../../src/worker/worker.js';
import { recordReads } from '../../support/read-recorder.js';

const Probe = defineService('probe', { echo: unary<string, string>({ idempotent: true }) });
const NO_TLS = { ca: '', cert: '', key: '' };
const DIRECTOR = '127.0.0.1:7401';

/** A cluster with one node of each role, built as in production, that records which options its nodes read. */
class ObservedCluster {
  readonly reads = { director: new Set<string>(), worker: new Set<string>(), client: new Set<string>() };
  private readonly clock = new SimulatedClock();
  private readonly random = new Prng('option readers');
  private readonly network = createMemoryNetwork({ clock: this.clock, random: this.random });

  async use(): Promise<void> {
    const { reads } = this;
    const storage = volatileStorage(() => ({ store: new MemoryLogStore(), snapshots: new MemorySnapshotStore() }));
    const forDirector = checkDirector({
      tls: NO_TLS,
      listen: DIRECTOR,
      peers: [`director-1=${DIRECTOR}`],
      operators: ['client-1'],
    });
    const ofDirector = recordReads(forDirector.settings, reads.director);
    // `Director.start` passes it to the on-disk log.
    expect(ofDirector.raft.persistence.segmentBytes).to.be.above(0);
    // Only the etcd gateway reads them, which needs a real socket; see test/integration/etcd/settings.test.ts.
    expect(Object.values(ofDirector.metadata.etcd)).to.have.length(3);
    const atDirector = this.runtime('director', 7401, ofDirector);
    const parts = await directorDependencies({ ...forDirector, settings: ofDirector }, atDirector, storage);
    await this.run(Director.assemble(parts).begin());

    const forWorker = checkWorker({
      tls: NO_TLS,
      join: DIRECTOR,
      services: [implement(Probe, { echo: (text) => text })],
    });
    const ofWorker = recordReads(forWorker.settings, reads.worker);
    const atWorker = this.runtime('worker', 7402, ofWorker);
    const worker = Worker.assemble({ ...forWorker, settings: ofWorker }, atWorker);
    await this.until(() => worker.registered);

    const forClient = checkClient({ tls: NO_TLS, directors: DIRECTOR });
    const ofClient = recordReads(forClient.settings, reads.client);
    const atClient = this.runtime('client', 7403, ofClient);
    const open = commonParts({ ...forClient, settings: ofClient }, atClient);
    const client = ClusterClient.assemble(assembleClient({ ...open, interceptors: [], warmMax: 1, slowStartMs: 0 }));
    await this.run(client.begin(10_000));
    await this.run(client.metadata.put('a', 'b'));
    // More than fits in one entry, so that the rest waits for a threshold.
    const many = Array.from({ length: 1_000 }, (_, at) => client.metadata.put(`${at}`, 'b'));
    await this.run(Promise.all(many));
    await this.run(client.metadata.get('a'));
    await this.run(client.metadata.get('a', { consistency: 'eventual' }));

    await this.run(client.admin.setAccess('worker:*', ['call:*']));

    const clients = [client, await this.run(worker.client()), await this.run(parts.client.ready())];
    for (const each of clients) await this.run(each.service(Probe).echo('x'));
    // The nodes are gone, so all peers retry.
    (atWorker.endpoint as MemoryEndpoint).vanish();
    const calls = clients.map((each) =>
      each
        .service(Probe)
        .echo('x')
        .catch(() => undefined),
    );
    await this.run(Promise.all(calls));
    (atDirector.endpoint as MemoryEndpoint).vanish();
    await this.clock.advance(120_000);
  }

  private runtime(role: OptionRole, port: number, settings: Pick<Settings, 'transport' | 'network'>) {
    // As `openNode` does before it opens the sockets.
    endpointSettings(settings);
    schedulerSettings(settings);
    bufferBytesMax(settings, 2 ** 30);
    expect(settings.network.isolation).to.equal('sockets');
    const { clock, random } = this;
    const identity = testIdentity(role, `${role}-1`);
    const endpoint = this.network.createEndpoint({ identity, address: { host: '127.0.0.1', port } });
    return { identity, endpoint, bulkEndpoint: undefined, clock, random, logger: silentLogger };
  }

  private async until(condition: () => boolean): Promise<void> {
    if (!(await this.clock.runUntil(condition, 120_000))) throw new Error('not within two minutes of virtual time');
  }

  private async run<T>(promise: Promise<T>): Promise<T> {
    let settled = false;
    const done = promise.finally(() => {
      settled = true;
    });
    done.catch(() => undefined);
    await this.until(() => settled);
    return await done;
  }
}

describe('the options page', () => {
  // These two are resolved into other options before the nodes read them. The test of all option effects covers them.
  const RESOLVED = new Set(['compression.aboveBytes', 'gossip.profile']);

  it('names exactly the nodes that read each option', async () => {
    const cluster = new ObservedCluster();
    await cluster.use();
    for (const [role, reads] of Object.entries(cluster.reads)) {
      const promised = OPTION_DOCS.filter(({ key, readers }) => {
        // Sockets receive all their options as one object. A test with real sockets checks which ones they read.
        return !RESOLVED.has(key) && (readers.includes(role as OptionRole) || key.startsWith('transport.'));
      });
      expect([...reads].sort(), role).to.deep.equal(promised.map(({ key }) => key).sort());
    }
  });

  it('lists no group for a role that accepts it without reading it', () => {
    const forAllRoles = { raft: {}, gossip: {} };
    const worker: WorkerOptions = {
      tls: NO_TLS,
      join: DIRECTOR,
      services: [],
      ...forAllRoles,
    };
    const client: ClusterClientOptions = {
      tls: NO_TLS,
      directors: DIRECTOR,
      ...forAllRoles,
    };
    // A config file for the whole cluster contains all groups, so they are not an error at run time.
    expect(checkWorker(worker).settings).to.not.have.property('raft');
    expect(checkClient(client).settings).to.not.have.property('gossip');
  });
});
