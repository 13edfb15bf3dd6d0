/**
 * Entry point of a director of the isolation suite. It measures heartbeats and small writes while a client transfers,
 * or directors exchange large log entries or a snapshot.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { nodeId } from '../../../src/base/index.js';
import { checkOptions, directorDependencies, openStorage } from '../../../src/director/index.js';
import { letHeapGrow } from '../../../src/entries/system.js';
import { Director, implement, RpcError, type StateMachine } from '../../../src/index.js';
import { openNode } from '../../../src/node/index.js';
import { RaftGroup } from '../../../src/raft/index.js';
import { serveRequests } from '../../harness/child.js';
import { PacedCalls } from '../../harness/paced-calls.js';
import type { Figure } from '../../harness/row.js';
import { Echo, echoHandlers } from '../flotilla/echo-service.js';
import { benchTransport } from '../flotilla/transport.js';
import type { TlsMaterial } from '../types.js';
import { DIRECTOR_PAUSE_MS } from './sizes.js';
import { rewire, useWiring } from './wiring.js';

export interface MixedDirectorStart {
  readonly id: string;
  readonly listen: string;
  readonly dataDir: string;
  readonly tls: TlsMaterial;
  readonly system: string;
  readonly peers?: string;
  readonly join?: string;
}

let director: Director | undefined;
let calls: PacedCalls | undefined;
let entries = 0;
let isProposing = false;
let proposing: Promise<unknown> | undefined;

letHeapGrow();

serveRequests({
  /** Resolves when the process can start a director. */
  ready: () => undefined,
  /** Does what `Director.start` does, with the transport of the system. */
  start: async ({ system, ...options }: MixedDirectorStart) => {
    const wiring = useWiring(system);
    const checked = checkOptions({
      ...options,
      network: { isolation: wiring.isolation },
      transport: benchTransport(),
      groups: [{ id: GROUP, machine: growingMachine() }],
      services: [implement(Echo, echoHandlers)],
    });
    const runtime = await rewire(await openNode(checked.node), wiring, options.tls);
    const storage = await openStorage(options.dataDir, runtime, checked.settings.raft.persistence);
    director = Director.assemble(await directorDependencies(checked, runtime, storage));
    await director.begin();
  },
  leader: () => started().status().groups[0]?.leader ?? '',
  /** Transfers the leadership of the user group to `id`, if this director is the leader. Returns whether `id` leads now. */
  handOver: async (id: string): Promise<boolean> => {
    const group = started().group(GROUP);
    if (group instanceof RaftGroup && group.leadership.isLeading) await group.transferLeadership(nodeId(id));
    return group.leadership.leader === id;
  },
  /** The sum of the terms of all groups, which grows with each election. */
  terms: () =>
    started()
      .status()
      .groups.reduce((sum, { term }) => sum + term, 0),
  /** A linearizable read needs one round of heartbeats. */
  beginCalls: async (warmupMs: number) => {
    const { metadata } = started();
    calls = new PacedCalls(
      {
        control: () => metadata.get('key', { consistency: 'linearizable' }),
        data: () => metadata.put('key', VALUE),
      },
      DIRECTOR_PAUSE_MS,
    );
    await sleep(warmupMs);
    calls.measure();
  },
  endCalls: (): Promise<Figure[]> => calls?.stop() ?? Promise.resolve([]),
  /** Proposes entries of 1 MB from now on, two at a time. */
  sendEntries: () => {
    isProposing = true;
    proposing = Promise.all([proposeEntries(), proposeEntries()]);
  },
  stopEntries: async () => {
    isProposing = false;
    await proposing;
  },
  entries: () => entries,
  /** Takes a snapshot of the user group with the given size. */
  takeSnapshot: async (sizeBytes: number) => {
    const command = Buffer.alloc(8);
    command.writeDoubleLE(sizeBytes);
    const group = started().group(GROUP);
    await group.propose(command);
    if (group instanceof RaftGroup) await group.snapshotNow();
  },
  /** Resolves when the snapshot of the user group is installed here. */
  installed: async () => {
    const group = await started().groupStarted(GROUP, { timeoutMs: INSTALL_MS });
    const endMs = performance.now() + INSTALL_MS;
    while (group.appliedIndex === 0 && performance.now() < endMs) await sleep(5);
    if (group.appliedIndex === 0) throw new Error(`the snapshot was not installed within ${INSTALL_MS} ms`);
  },
});

/** Continues after a leader change, which is counted elsewhere. */
async function proposeEntries(): Promise<void> {
  const entry = Buffer.alloc(ENTRY_BYTES, 0x61);
  while (isProposing) {
    try {
      await started().group(GROUP).propose(entry);
      entries += 1;
    } catch (error) {
      if (!RpcError.from(error).retryable) throw error;
    }
  }
}

/** A state machine whose state is random bytes, which cannot be compressed. A command sets the size. */
function growingMachine(): StateMachine {
  const chunk = Buffer.alloc(CHUNK_BYTES);
  crypto.getRandomValues(chunk.subarray(0, RANDOM_BYTES));
  for (let at = RANDOM_BYTES; at < chunk.length; at += RANDOM_BYTES) chunk.copy(chunk, at, 0, RANDOM_BYTES);
  let sizeBytes = 0;
  async function* chunksOf(totalBytes: number): AsyncGenerator<Uint8Array> {
    for (let left = totalBytes; left > 0; left -= chunk.length) yield chunk.subarray(0, left);
  }
  return {
    apply: (_index, commands) => {
      for (const command of commands) if (command.length === 8) sizeBytes = Buffer.from(command).readDoubleLE();
      return commands.map(() => VALUE);
    },
    snapshot: () => chunksOf(sizeBytes),
    restore: async (chunks) => {
      sizeBytes = 0;
      for await (const { length } of chunks) sizeBytes += length;
    },
  };
}

function started(): Director {
  if (director === undefined) throw new Error('call start first');
  return director;
}

const GROUP = 1;
const ENTRY_BYTES = 1_000_000;
const INSTALL_MS = 120_000;
const CHUNK_BYTES = 262_144;
/** Larger than the compression window, so that the data is incompressible. */
const RANDOM_BYTES = 65_536;
const VALUE = Buffer.alloc(64, 0x61);
