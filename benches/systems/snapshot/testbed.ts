import { rmSync } from 'node:fs';
import { constants } from 'node:os';
import { messageOf } from '../../../src/base/index.js';
import type { BenchOptions, SuiteNames } from '../../harness/arguments.js';
import { CertificateFiles } from '../../harness/certificates.js';
import { runnableSystems } from '../flotilla/engines.js';
import { makeDataDirectory } from '../raft/data-directory.js';
import { SnapshotClusters } from './cluster.js';
import { etcdStore } from './etcd.js';
import { flotillaStore } from './flotilla.js';
import { HOSTS, Link } from './link.js';
import type { Store } from './types.js';

/** Prepares what the runs on an emulated link share. It is removed when the process exits. */
export async function openTestbed(): Promise<{ clusters: SnapshotClusters; issuer: CertificateFiles }> {
  const router = await Link.build().catch((error: unknown) => {
    throw new Error(`this machine cannot emulate a link: ${messageOf(error)}`);
  });
  const [dir, issuer] = [await makeDataDirectory(), new CertificateFiles()];
  // The directory has hundreds of megabytes, so it is also removed after a signal.
  process.once('exit', () => {
    issuer.remove();
    rmSync(dir, { recursive: true, force: true, maxRetries: 5 });
  });
  for (const signal of ['SIGINT', 'SIGTERM'] as const)
    process.once(signal, () => process.exit(128 + constants.signals[signal]));
  const certificates = await Promise.all(HOSTS.map((_, at) => issuer.issue('director', `m${at + 1}`, HOSTS)));
  return { clusters: new SnapshotClusters({ router, dir, certificates }), issuer };
}

/** The systems of a run by name. Those that cannot run are skipped with a message. */
export async function storesOf(suite: SuiteNames, options: BenchOptions): Promise<Map<string, Store>> {
  const stores = new Map<string, Store>();
  const systems = await runnableSystems(suite, options);
  for (const system of systems.sort((a, b) => options.systems.indexOf(a) - options.systems.indexOf(b))) {
    const name = system.replace(/-cubic$/, '');
    try {
      stores.set(system, name === 'etcd' ? await etcdStore() : flotillaStore(name));
    } catch (error) {
      process.stdout.write(`skipped: ${system}, because ${messageOf(error)}\n\n`);
    }
  }
  return stores;
}
