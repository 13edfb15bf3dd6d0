/**
 * Entry point of a director process with default options, as `flotilla director` runs it. It can also write to itself.
 */
import { parseOptions } from '../../../src/config/index.js';
import { letHeapGrow } from '../../../src/entries/system.js';
import { Director, type DirectorOptions } from '../../../src/index.js';
import { serveRequests } from '../../harness/child.js';
import { closedLoop, type LoadOptions } from '../../harness/load.js';
import { keySequence, textOf, VALUE } from '../raft/keys.js';
import type { RaftJob } from '../raft/types.js';
import type { TlsMaterial } from '../types.js';
import { countingMachine } from './counting-machine.js';
import { benchTransport, useTransportOf } from './transport.js';

export interface DirectorStart {
  /** The system whose transport is used. */
  readonly system: string;
  readonly id: string;
  readonly listen: string;
  readonly dataDir: string;
  readonly peers: string;
  readonly tls: TlsMaterial;
  /** Where clients of etcd are served. */
  readonly etcd?: string;
  readonly raft?: DirectorOptions['raft'];
  /** How many groups of the user there are. */
  readonly userGroups?: number;
}

let director: Director | undefined;

letHeapGrow();

serveRequests({
  /** Resolves to the election timeout. */
  start: async ({ system, userGroups = 0, ...options }: DirectorStart) => {
    useTransportOf(system);
    const groups = Array.from({ length: userGroups }, (_, i) => ({ id: i + 1, machine: countingMachine() }));
    director = await Director.start({ ...options, groups, transport: benchTransport() });
    return parseOptions({}).raft.electionTimeoutMs;
  },
  /** The id of the leader that this director knows; empty for none. */
  leader: () => started().status().groups[0]?.leader ?? '',
  status: () => started().status(),
  measure: (job: RaftJob, emit) => {
    const { metadata } = started();
    const key = keySequence(0);
    const write = () => metadata.put(textOf(key()), VALUE);
    return closedLoop(write, { ...job, onMeasuring: () => emit('measuring') });
  },
  /** Small writes to the first group of the user. */
  measureGroup: (load: LoadOptions) => closedLoop(() => started().group(1).propose(VALUE), load),
  /** Sends long entries to the second group from now on. Resolves after the first one. */
  sendLong: async () => {
    await started().group(2).propose(Buffer.alloc(LONG_BYTES, 0x61));
    void proposeLong();
  },
});

async function proposeLong(): Promise<never> {
  const entry = Buffer.alloc(LONG_BYTES, 0x61);
  for (;;) await started().group(2).propose(entry);
}

function started(): Director {
  if (director === undefined) throw new Error('call start first');
  return director;
}

const LONG_BYTES = 3_000_000;
