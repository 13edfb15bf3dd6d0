/**
 * All fixed limits of the wire protocol and of memory. They are checked against each other when the module loads. Users
 * cannot change them; the options in `src/config` stay within them. The book's page of limits is generated from
 * `LIMITS`.
 */
import { FlotillaError } from './errors/flotilla-error.js';

const KiB = 1024;
const MiB = 1024 * KiB;

export const LIMITS = {
  /** Longest frame of a lane, including its header. Longer messages get a stream of their own. */
  laneFrameBytesMax: 64 * KiB,
  /** Default of `rpc.messageBytesMax`, the length of the longest message after decompression. */
  messageBytesDefault: 4 * MiB,
  /** Largest value of `rpc.messageBytesMax`. */
  messageBytesMax: 64 * MiB,
  /** Longest hello frame. A node does not buffer more for a peer that it does not know yet. */
  helloBytesMax: 64 * KiB,
  /** A streaming call without a `priority` belongs to the class `bulk` when a side has sent this many bytes. */
  transferBytes: 256 * KiB,
  /** Longest method name in UTF-8 bytes. */
  methodNameBytesMax: 255,
  /** Longest encoded headers of one call. */
  headersBytesMax: 16 * KiB,
  /** Deepest nesting of a decoded message. */
  messageDepthMax: 64,
  /** Most values in a decoded message. An empty map takes one byte on the wire and about sixty in memory. */
  messageElementsMax: 500_000,
  /**
   * Most entries of a `Set` with numbers, or a `Map` with numbers as keys, in a message. Numbers can be chosen so that each takes
   * the time of all before it.
   */
  messageNumberKeysMax: 2_048,
  /** Most calls in progress on one connection. A call id consists of a 16-bit slot and a 16-bit generation. */
  outstandingCallsMax: 65_536,
  /**
   * Most calls in progress by which a cluster works, such as renewals of registrations. They have places of their own at a
   * node, beside `rpc.concurrentCallsMax`. One certificate gets a quarter of them.
   */
  clusterCallsMax: 8_192,
  /**
   * Most calls in progress by which the holder of a certificate follows the cluster over one connection. Each further connection
   * adds four.
   */
  followingCallsMax: 64,
  /** Time within which the message of an opened call must make progress. Then the call is refused. */
  messageStallMsMax: 10_000,
  /** Bytes of a message that must arrive within `messageStallMsMax`. */
  messageProgressBytesMin: 1 * KiB,
  /** Time within which that message must arrive whole. The longest one needs almost one megabit per second. */
  messageMsMax: 600_000,
  /** Smallest datagram that can open a connection (RFC 9000, section 14.1). */
  initialDatagramBytesMin: 1_200,
  /** Most bytes that are sent to an unverified address per byte received from it (RFC 9000, section 8.1). */
  amplificationFactor: 3,
  /** Time for which a handshake keeps its place when others want it. It also limits how many one address can begin. */
  handshakeGraceMs: 250,
  /** Largest UDP payload to other machines. It fits into an Ethernet frame with room for a tunnel's headers. */
  datagramBytesWan: 1_350,
  /** Largest UDP payload over IPv4 loopback. */
  datagramBytesLoopback: 65_507,
  /** Unsent bytes of one stream at which its writer has to wait. */
  streamBufferHighWaterBytes: 1 * MiB,
  /** Unsent bytes of one stream at which a waiting writer may go on. */
  streamBufferLowWaterBytes: 256 * KiB,
  /** Most unsent bytes of one connection. Beyond this it is closed, because its peer has stopped reading. */
  connectionBufferBytesMax: 128 * MiB,
  /**
   * Most streams in the life of a connection. The accepting side then closes it: quiche 0.18 keeps 20 bytes for each.
   */
  connectionStreamsMax: 1_048_576,
  /** Most bytes of unfinished frames of one connection. A call beyond this gets `OVERLOADED`. */
  reassemblyBytesMax: 128 * MiB,
  /** Maximum length of an error message that reaches the caller. A longer one is shortened, and ends with `…`. */
  errorMessageCharsMax: 1_024,
  /** Size of an encoded error from which its `details` are replaced by `{ omitted }`, which says why. */
  errorBytesMax: 32 * KiB,
  /** Longest `retryAfterMs` that a caller accepts from a peer. A longer one counts as this. */
  retryAfterMsMax: 3_600_000,
  /** Maximum number of methods of a worker, over all its services. */
  workerMethodsMax: 1_024,
  /** Maximum number of tags of a worker. */
  workerTagsMax: 31,
  /** Maximum encoded size of all tags of a worker, including a reserved one for its role. They travel in gossip datagrams. */
  workerTagsBytesMax: 512,
  /** Maximum length of the name of a tag. */
  tagNameCharsMax: 128,
  /** Maximum length of the value of a tag. */
  tagValueCharsMax: 256,
  /** Maximum number of permissions in one access rule. */
  ruleRightsMax: 256,
  /** Maximum length of one permission. */
  rightCharsMax: 1_024,
  /** Maximum number of directors that bootstrap a cluster. More can join later. */
  bootstrapDirectorsMax: 9,
  /** Maximum number of members of a Raft group, including learners. */
  groupMembersMax: 64,
  /** Highest id of a Raft group. */
  groupIdMax: 65_535,
  /** Maximum number of key prefixes that have a limit (`flotilla access limit`). */
  kvKeyLimitsMax: 100,
  /** Most workers that share a certificate. */
  sharedCertificateWorkersMax: 5_000,
  /** Most methods and tags that they have in all. */
  sharedCertificateMethodsMax: 100_000,
  /** Most bytes that their records have in all. */
  sharedCertificateBytesMax: 16 * MiB,
  /** Longest key of the metadata store in bytes. */
  kvKeyBytesMax: 4 * KiB,
  /** Maximum size of a value below feature level 5. */
  kvValueBytesMax: 1 * MiB,
  /** Maximum size of a value from feature level 5 on. Below that level `kvValueBytesMax` applies. */
  kvLargeValueBytesMax: 2_000 * KiB,
  /** Most comparisons of a transaction, and most operations in each of its branches. */
  kvTxnOpsMax: 128,
  /** Most levels of transactions within a transaction. */
  kvTxnDepthMax: 16,
  /** Most comparisons and operations of a transaction with all transactions within it. */
  kvTxnStepsMax: 1_024,
  /** Maximum number of comparisons and operations in a transaction of an etcd client, nested ones included; see `metadata.etcd.txnOpsMax`. */
  kvLargeTxnStepsMax: 65_536,
  /** Longest encoded command of the metadata store, such as a transaction with many values. */
  kvCommandBytesMax: 3 * MiB,
  /**
   * Most bytes of keys and values in one reply of the metadata store. A longer range ends there, and the reply says so.
   */
  kvReplyBytesMax: 2 * MiB,
  /** Maximum number of keys that a command deletes in one event-loop iteration. Below feature level 5, larger commands are rejected. */
  kvDeletedKeysMax: 10_000,
  /**
   * Most keys that a transaction may count, and that are counted for one request of a read. Clients count on with further
   * requests.
   */
  kvCountedKeysMax: 10_000,
  /**
   * Most keys, deleted keys and old versions that the ranges of one command may visit. What is skipped in the two ranges that skip
   * most does not count.
   */
  kvVisitedKeysMax: 250_000,
  /** Most bytes of keys and values in the metadata store, including their history. */
  kvBytesMax: 1024 * MiB,
  /**
   * The part of `kvBytesMax` that is reserved for the cluster, so that workers can register when users have filled the
   * rest.
   */
  kvClusterBytes: 64 * MiB,
  /** Most leases of the metadata store, including those of client sessions. No user gets more of them than are left. */
  kvLeasesMax: 100_000,
  /** The part of `kvLeasesMax` that is reserved for the cluster, which needs one lease for each worker. */
  kvClusterLeases: 25_000,
  /** Shortest time to live of a lease in milliseconds. */
  kvLeaseTtlMsMin: 100,
  /** Longest time to live of a lease in milliseconds, which is a week. */
  kvLeaseTtlMsMax: 7 * 24 * 3_600_000,
  /** Longest time to live of a lease whose id the user has chosen, in milliseconds. It is that of etcd. */
  kvCreatedLeaseTtlMsMax: 9_000_000_000_000,
  /** Most unacknowledged commands of one client session whose replies are stored. */
  kvSessionCommandsMax: 1_024,
  /** Most bytes of stored replies of one client session. The oldest replies are dropped first. */
  kvSessionBytesMax: 1 * MiB,
  /** Most bytes of stored replies of all client sessions. Beyond this only short replies are stored. */
  kvSessionsBytesMax: 128 * MiB,
  /**
   * Places for watches on shared streams at one director. No certificate gets more of them than are left. The watch of a key takes
   * one, that of a range four, and each takes another one for every 256 bytes of its first key and its end.
   */
  kvWatchesMax: 100_000,
  /** Most requests in one message with which a client starts and cancels watches. */
  kvWatchRequestsMax: 256,
  /** Longest such message. */
  kvWatchRequestsBytesMax: 16 * KiB,
  /** Length of a chunk of a metadata snapshot. A chunk with one large record can be longer. */
  kvSnapshotChunkBytes: 256 * KiB,
  /** Most Raft groups of a director with counters and histograms of their own. Those of the others are added up. */
  measuredGroupsMax: 32,
  /** Longest record of the write-ahead log with several entries. A longer entry gets a record of its own. */
  walRecordBytes: 1 * MiB,
  /** Longest record of the write-ahead log. It also limits the length of a log entry. */
  walRecordBytesMax: 256 * MiB,
  /** Length at which a write to the log takes no further entries. */
  walFlushBytes: 8 * MiB,
} as const;

export type Limits = typeof LIMITS;

/** @throws FlotillaError `INTERNAL_LIMIT` when two limits contradict each other. */
export function checkLimits(limits: { readonly [K in keyof Limits]: number }): void {
  const rules: readonly (readonly [boolean, string])[] = [
    [limits.laneFrameBytesMax < limits.messageBytesDefault, 'laneFrameBytesMax < messageBytesDefault'],
    [limits.messageBytesDefault <= limits.messageBytesMax, 'messageBytesDefault <= messageBytesMax'],
    [limits.helloBytesMax <= limits.laneFrameBytesMax, 'helloBytesMax <= laneFrameBytesMax'],
    [limits.headersBytesMax < limits.laneFrameBytesMax, 'headersBytesMax < laneFrameBytesMax'],
    [limits.messageBytesMax < limits.connectionBufferBytesMax, 'messageBytesMax < connectionBufferBytesMax'],
    [limits.messageBytesMax < limits.reassemblyBytesMax, 'messageBytesMax < reassemblyBytesMax'],
    [limits.streamBufferLowWaterBytes < limits.streamBufferHighWaterBytes, 'low water < high water'],
    [limits.initialDatagramBytesMin <= limits.datagramBytesWan, 'initialDatagramBytesMin <= datagramBytesWan'],
    [limits.outstandingCallsMax <= 65_536, 'outstandingCallsMax <= 65,536 (16-bit slots)'],
    [limits.kvKeyBytesMax + limits.kvValueBytesMax < limits.kvCommandBytesMax, 'a key and a value fit into a command'],
    [limits.kvKeyBytesMax + limits.kvValueBytesMax < limits.kvReplyBytesMax, 'a key and a value fit into a reply'],
    [
      limits.kvKeyBytesMax + limits.kvLargeValueBytesMax < limits.kvReplyBytesMax,
      'a key and a large value fit into a reply',
    ],
    [limits.kvCommandBytesMax < limits.messageBytesDefault, 'kvCommandBytesMax < messageBytesDefault'],
    [limits.kvReplyBytesMax < limits.messageBytesDefault, 'kvReplyBytesMax < messageBytesDefault'],
    [3 * limits.kvKeyBytesMax < limits.kvWatchRequestsBytesMax, 'a range fits into the requests for watches'],
    [limits.kvLeaseTtlMsMin < limits.kvLeaseTtlMsMax, 'kvLeaseTtlMsMin < kvLeaseTtlMsMax'],
    [limits.walRecordBytes <= limits.walFlushBytes, 'walRecordBytes <= walFlushBytes'],
    [limits.walFlushBytes < limits.walRecordBytesMax, 'walFlushBytes < walRecordBytesMax'],
    [limits.walRecordBytesMax < 2 ** 31, 'walRecordBytesMax < 2^31 (32-bit lengths)'],
  ];
  for (const [holds, text] of rules) {
    if (!holds) throw new FlotillaError('INTERNAL_LIMIT', `limits contradict each other: ${text} does not hold`);
  }
}

checkLimits(LIMITS);
