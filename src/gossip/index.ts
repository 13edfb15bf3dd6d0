export {
  type ClusterMember,
  type ClusterMemberEvent,
  type MembershipEvent,
  type MembershipEventType,
  memberTags,
} from './cluster-member.js';
export { suspicionMinMs } from './core/detection/suspicions.js';
export type { Tags } from './core/messages.js';
export type { GossipOptions } from './core/options.js';
export { Keyring } from './core/sealing/keyring.js';
export type { EventOptions } from './gossip-node.js';
export { GossipNode, gossipMetrics, type NodeAddress, pathsOf } from './gossip-node.js';
export { fetchGossipSecrets } from './member-calls.js';
export { GossipService } from './service.js';
