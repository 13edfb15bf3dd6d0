import type { Suite } from '../harness/suite.js';
import { actorsSuite } from './actors.js';
import { applicationSuite } from './application.js';
import { backupSuite } from './backup.js';
import { balancingSuite } from './balancing.js';
import { clusterSuite } from './cluster.js';
import { codecSuite } from './codec.js';
import { embeddingsSuite } from './embeddings.js';
import { etcdSuite } from './etcd.js';
import { featuresSuite } from './features.js';
import { fleetSuite } from './fleet.js';
import { gatewaySuite } from './gateway.js';
import { gossipSuite } from './gossip.js';
import { isolationSuite } from './isolation.js';
import { jobsSuite } from './jobs.js';
import { linksSuite } from './links.js';
import { lossSuite } from './loss.js';
import { optionsSuite } from './options.js';
import { overloadSuite } from './overload.js';
import { poolSuite } from './pool.js';
import { quicheSuite } from './quiche.js';
import { raftSuite } from './raft.js';
import { resumptionSuite } from './resumption.js';
import { rpcSuite } from './rpc.js';
import { scaleSuite } from './scale.js';
import { snapshotSuite } from './snapshot.js';
import { transfersSuite } from './transfers.js';

/** All suites by their names on the command line. */
export const SUITES: Readonly<Record<string, Suite>> = {
  application: applicationSuite,
  features: featuresSuite,
  rpc: rpcSuite,
  cluster: clusterSuite,
  balancing: balancingSuite,
  pool: poolSuite,
  overload: overloadSuite,
  jobs: jobsSuite,
  embeddings: embeddingsSuite,
  actors: actorsSuite,
  gateway: gatewaySuite,
  isolation: isolationSuite,
  snapshot: snapshotSuite,
  links: linksSuite,
  transfers: transfersSuite,
  resumption: resumptionSuite,
  loss: lossSuite,
  backup: backupSuite,
  raft: raftSuite,
  quiche: quicheSuite,
  etcd: etcdSuite,
  gossip: gossipSuite,
  codec: codecSuite,
  scale: scaleSuite,
  fleet: fleetSuite,
  options: optionsSuite,
};
