export { listServices } from './list-services.js';
export { Membership, type MembershipHost, type OwnedShard, type OwnersWrite, type Plan } from './membership.js';
export { OWNERS_FORMAT, type OwnerRecord, Owners } from './owners.js';
export { attachedImplementation, readNumber, type ShardSettings, shardSettings } from './settings.js';
export { ShardAttachment, type ShardLocation } from './shard-attachment.js';
export { planFor, shareOf } from './shares.js';
