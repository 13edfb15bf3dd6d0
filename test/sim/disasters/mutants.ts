import { RpcError } from '../../../src/base/index.js';
import { ClusterClient } from '../../../src/client/index.js';
import { type NodeRecord, NodeRecordStore } from '../../../src/director/node-record.js';
import { Directors } from '../../../src/discovery/directors.js';
import { KnownDirector } from '../../../src/discovery/known-director.js';
import { OwnCluster } from '../../../src/discovery/own-cluster.js';
import { Reporter } from '../../../src/jobs/runner/reporter.js';
import { Histories, History } from '../../../src/metadata/client/history.js';
import { KvMachine, MetadataElection, MetadataWatch } from '../../../src/metadata/index.js';
import { WorkerJobs } from '../../../src/worker/jobs.js';
import { type Mutant, replace, replaceGetter } from '../mutation.js';
import type { DisasterKind } from './disasters.js';

export interface DisasterMutant extends Mutant {
  /** The disasters that expose it. */
  readonly kinds: readonly DisasterKind[];
}

export const MUTANTS: readonly DisasterMutant[] = [
  {
    name: 'continues with the revisions of its backup',
    kinds: ['restore'],
    breaks: /revisions go back/,
    install: () => replace(KvMachine.prototype, 'beginHistory', () => undefined),
  },
  {
    name: 'truncates the tokens of leaders to 32 bits',
    kinds: ['restore'],
    breaks: /tokens go back/,
    install: () => {
      const { campaign } = MetadataElection.prototype;
      return replace(
        MetadataElection.prototype,
        'campaign',
        async function truncate(this: MetadataElection, value: string) {
          const leadership = await campaign.call(this, value);
          return Object.assign(leadership, { fencingToken: leadership.fencingToken % 2 ** 32 });
        },
      );
    },
  },
  {
    name: 'keeps its locks in a new history',
    kinds: ['restore'],
    breaks: /and still holds a (lock|leadership) of/,
    install: () => replace(Histories.prototype, 'startNew', () => undefined),
  },
  {
    name: 'keeps the watch of a copy open in a cluster with lower revisions',
    kinds: ['rebuild'],
    breaks: /a copy of c\d has/,
    install: () => keepWatches('k/'),
  },
  {
    name: 'keeps the watch of an observer open in a cluster with lower revisions',
    kinds: ['rebuild'],
    breaks: /the observer of c\d names/,
    install: () => keepWatches('flotilla/elections/'),
  },
  {
    name: 'continues a watch in a new history',
    kinds: ['restore'],
    breaks: /a watch of c\d in the first cluster delivered/,
    install: () => both(keepWatches('k/'), skipCompacted('k/')),
  },
  {
    name: 'keeps its copy of the owners of actors in a new history',
    kinds: ['restore'],
    breaks: /the actor \w does not answer/,
    install: () => both(hideFromWorkers(), skipCompacted('flotilla/actors/')),
  },
  {
    name: 'keeps its actors in a new history',
    kinds: ['recover'],
    breaks: /an actor has overwritten the state/,
    install: hideFromWorkers,
  },
  {
    name: 'takes no jobs in a new history',
    kinds: ['restore'],
    breaks: /a client still waits for the job/,
    install: () =>
      replace(WorkerJobs.prototype, 'onNewHistory', function stop(this: WorkerJobs) {
        void this.drain(0);
      }),
  },
  {
    name: 'forgets the attempts of an abandoned history',
    kinds: ['abandon'],
    breaks: /is not idempotent, and has run twice/,
    install: () => replace(Reporter.prototype, 'onNewHistory', () => undefined),
  },
  {
    name: 'trusts the restored state of a schedule',
    kinds: ['restore'],
    breaks: /the schedule has run twice/,
    install: () => replaceGetter(ClusterClient.prototype, 'clusterId', () => undefined),
  },
  {
    name: 'uses a director of any cluster',
    kinds: ['reuse'],
    breaks: /a director of another cluster at the address of d\d has/,
    install: () => replace(OwnCluster.prototype, 'accepts', () => true),
  },
  {
    name: 'bootstraps again after losing its disk',
    kinds: ['wipe'],
    breaks: /d1 has lost its data, and has answered/,
    install: () => {
      const { write } = NodeRecordStore.prototype;
      return replace(
        NodeRecordStore.prototype,
        'write',
        async function ignore(this: NodeRecordStore, change: Partial<NodeRecord>) {
          if (change.formerPeers === undefined) await write.call(this, change);
        },
      );
    },
  },
  {
    name: 'sends requests to a leader that does not answer',
    kinds: ['cut'],
    breaks: /failed, although only the path between/,
    install: () => replaceGetter(KnownDirector.prototype, 'isUsable', () => true),
  },
];

/** The watches of keys with this prefix do not end with their history. */
function keepWatches(prefix: string): () => void {
  const { run } = MetadataWatch.prototype as unknown as OpenWatch;
  return replace(MetadataWatch.prototype, 'run', function endless(this: OpenWatch) {
    if (this.request.range.from.startsWith(prefix)) this.history = new History();
    return run.call(this);
  });
}

/** The parts of a worker are not notified when it moves to another cluster. Only a worker learns of directors by gossip. */
function hideFromWorkers(): () => void {
  const { onNewHistory } = Directors.prototype;
  return replace(Directors.prototype, 'onNewHistory', function hide(this: Directors, listener: () => void) {
    const { deps } = this as unknown as { readonly deps: { readonly gossipedDirectors?: unknown } };
    return onNewHistory.call(this, deps.gossipedDirectors === undefined ? listener : () => undefined);
  });
}

/** The watches of keys with this prefix skip the revisions that were compacted. */
function skipCompacted(prefix: string): () => void {
  const { follow } = MetadataWatch.prototype as unknown as OpenWatch;
  return replace(MetadataWatch.prototype, 'follow', async function* skip(this: OpenWatch, signal: AbortSignal) {
    try {
      yield* follow.call(this, signal);
    } catch (error) {
      const { reason, details } = RpcError.from(error);
      if (reason !== 'KV_COMPACTED' || !this.request.range.from.startsWith(prefix)) throw error;
      this.nextRevision = (details as { readonly oldestRevision: number }).oldestRevision;
    }
  });
}

function both(restoreFirst: () => void, restoreSecond: () => void): () => void {
  return () => {
    restoreSecond();
    restoreFirst();
  };
}

/** The private members of a watch that a mutant needs. */
interface OpenWatch {
  readonly request: { readonly range: { readonly from: string } };
  history: History;
  nextRevision: number;
  run(): unknown;
  follow(signal: AbortSignal): AsyncGenerator;
}
