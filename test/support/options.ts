/**
 * Complete options for components that a test constructs directly. They equal those of a node with default settings,
 * except for the options that the test sets.
 */
import { gossipNodeOptions, parseOptions } from '../../src/config/index.js';
import { groupOptions, peerNetworkOptions } from '../../src/director/groups/options.js';
import type { GossipOptions } from '../../src/gossip/core/options.js';
import type { HistoryOptions } from '../../src/metadata/store/history-compactor.js';
import type { MetadataStoreDependencies } from '../../src/metadata/store/metadata-store.js';
import type { RaftOptions } from '../../src/raft/core/options.js';
import type { PeerNetworkOptions, RaftGroupOptions } from '../../src/raft/index.js';

const { raft, compression } = parseOptions();
const GROUP = groupOptions(raft);
const PEER_NETWORK = peerNetworkOptions(raft, compression);

/** A component's options, in which nested groups may be partial too. */
type Given<T> = {
  readonly [K in keyof T]?: T[K] extends { readonly type: string } ? T[K] : T[K] extends object ? Partial<T[K]> : T[K];
};

export type GivenGroupOptions = Given<RaftGroupOptions>;
export type GivenPeerNetworkOptions = Given<PeerNetworkOptions>;

export function testRaftOptions(given: Partial<RaftOptions> = {}): RaftOptions {
  return { ...GROUP.raft, ...given };
}

export function testGroupOptions(given: GivenGroupOptions = {}): RaftGroupOptions {
  return {
    ...GROUP,
    ...given,
    raft: testRaftOptions(given.raft),
    batch: { ...GROUP.batch, ...given.batch },
    read: { ...GROUP.read, ...given.read },
    snapshot: { ...GROUP.snapshot, ...given.snapshot },
  };
}

export function testPeerNetworkOptions(given: GivenPeerNetworkOptions = {}): PeerNetworkOptions {
  return { ...PEER_NETWORK, ...given, snapshot: { ...PEER_NETWORK.snapshot, ...given.snapshot } };
}

export function testMetadataOptions(
  history: Partial<HistoryOptions> = {},
): Pick<MetadataStoreDependencies, 'history' | 'readPolicy'> {
  return { history: { ...raft.history, ...history }, readPolicy: raft.read };
}

export function testGossipOptions(given: Partial<GossipOptions> = {}, profile: GossipProfile = 'lan'): GossipOptions {
  return { ...gossipNodeOptions(parseOptions({ gossip: { profile } }).gossip).options, ...given };
}

export type GossipProfile = 'local' | 'lan' | 'wan';
