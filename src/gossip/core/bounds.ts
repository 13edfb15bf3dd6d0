import { LIMITS } from '../../base/index.js';

/** Upper bounds of the gossip protocol. Messages beyond them are rejected. */
export const GOSSIP_BOUNDS = {
  /** Incarnations are unsigned 32-bit numbers. */
  incarnationMax: 0xffff_ffff,
  /** Number of tags of one member, including the reserved one for its role. */
  tagsMax: LIMITS.workerTagsMax + 1,
  /** Encoded size of the tags of one member. An `alive` of this size still fits into a datagram. */
  tagsBytesMax: LIMITS.workerTagsBytesMax,
  /** Number of messages in one datagram. */
  datagramMessagesMax: 1_024,
  /**
   * Approximate size of the entries in one message of a push-pull exchange: half of the default `rpc.messageBytesMax`.
   * Entries that do not fit follow with the next exchange.
   */
  exchangeBytesMax: 2 * 1_024 * 1_024,
  /** Number of members that one node stores. Those that displace none are counted in `membersRefused`. */
  membersMax: 16_384,
  /** Number of members up to which a node does redundant work whose total cost grows with the square of that number. */
  smallClusterMax: 128,
  /** Number of concurrent probes that one node relays for others. */
  relaysMax: 1_024,
  /**
   * Encoded size of a probe over a lane and of its answer. With 8 bytes or more per message it stays within
   * `datagramMessagesMax`.
   */
  laneProbeBytesMax: 8_192,
} as const;
