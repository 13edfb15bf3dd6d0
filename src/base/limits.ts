/**
 * All fixed limits of the wire protocol and of memory. They are checked against each other when the module loads. Users
 * cannot change them; the options in `src/config` stay within them. Each is a maximum unless its comment says
 * otherwise. The limits reference is generated from these comments.
 */
import { BROWSER_LIMITS } from './browser-limits.js';
import { FlotillaError } from './errors/flotilla-error.js';

const KiB = 1024;
const MiB = 1024 * KiB;

export const LIMITS = {
  /** Size of a lane frame, including its header. Larger messages get a dedicated stream. */
  laneFrameBytesMax: 64 * KiB,
  /** Default of `rpc.messageBytesMax`. */
  messageBytesDefault: 4 * MiB,
  /** Upper bound of `rpc.messageBytesMax`. */
  messageBytesMax: 64 * MiB,
  /** Size of a hello frame. */
  helloBytesMax: 64 * KiB,
  /** Bytes sent by either side after which a streaming call without a `priority` becomes bulk. */
  transferBytes: 256 * KiB,
  /** Input of a streaming call that a client keeps for a retry. Beyond this, it waits until a worker accepts the call. */
  resendBytesMax: 8 * MiB,
  /** The same for all streaming calls of a process together. Beyond this, each keeps only `transferBytes`. */
  allResendBytesMax: 32 * MiB,
  /** The largest `bufferBytesMax` of a client stream. */
  bufferedUploadBytesMax: 64 * MiB,
  /** Memory of all uploads that a client has buffered. A fairness key may use half of what the others leave. */
  allBufferedUploadBytesMax: 256 * MiB,
  /** Size of a method name in UTF-8. */
  methodNameBytesMax: BROWSER_LIMITS.methodNameBytesMax,
  /** Size of the encoded headers of a call. */
  headersBytesMax: 16 * KiB,
  /** Number of names in `rpc.propagateHeaders`. */
  propagatedHeadersMax: 32,
  /** Length of a name in `rpc.propagateHeaders`. */
  propagatedHeaderNameCharsMax: 128,
  /** Length of a fairness key. */
  fairnessKeyCharsMax: 256,
  /** Calls in one batch of a `batched` method. */
  batchCallsMax: BROWSER_LIMITS.batchCallsMax,
  /** Nesting depth of a message. */
  messageDepthMax: BROWSER_LIMITS.messageDepthMax,
  /** Values in a message. This bounds the memory needed to decode it. */
  messageElementsMax: 500_000,
  /** Memory of a schema's copy of the objects with sparse integer keys in one message. `{ 1000: 1 }` takes 12 kB. */
  schemaCopyBytesMax: 64 * MiB,
  /** Violations in one message that a schema with `catch`, `fallback` or an intersection may collect. Each nested part counts them again. */
  schemaViolationsMax: 50_000,
  /** Entries of a `Set` or `Map` with numeric keys, if their hashes collide or the receiver lacks the feature `number-keys`. */
  messageNumberKeysMax: BROWSER_LIMITS.messageNumberKeysMax,
  /** In-flight calls per connection. A call id has a 16-bit slot. */
  outstandingCallsMax: 65_536,
  /**
   * Concurrent internal calls per node, such as lease renewals, in addition to `rpc.concurrentCallsMax`. One
   * certificate gets 25 %. Each additional connection adds 4, for the node and for its certificate.
   */
  clusterCallsMax: 8_192,
  /** Concurrent subscriptions to cluster state per certificate, plus 4 for each additional connection. */
  followingCallsMax: 64,
  /** Calls that wait for a worker's event loop. Each counts 1 KiB plus its request. Further ones wait in their lanes. */
  backlogBytesMax: 16 * MiB,
  /** Calls in all mailboxes of one actor type per worker; more if `mailboxMax` exceeds 8,192. Each counts at least 2 KiB. */
  actorMailboxesBytesMax: 32 * MiB,
  /** Time without progress on an incoming message after which its call is rejected. */
  messageStallMsMax: 10_000,
  /** Bytes that must arrive within `messageStallMsMax`. */
  messageProgressBytesMin: 1 * KiB,
  /** Time for a whole message to arrive. */
  messageMsMax: 600_000,
  /** Time for the handler of a stream to end after its call, before it is abandoned. */
  streamHandlerGraceMs: 5_000,
  /** Minimum size of a datagram that opens a connection (RFC 9000, section 14.1). */
  initialDatagramBytesMin: 1_200,
  /** Bytes sent to an unvalidated address per byte received (RFC 9000, section 8.1). */
  amplificationFactor: 3,
  /** Time before an unfinished handshake can be evicted by a new one, unless the node is overloaded. */
  handshakeGraceMs: 250,
  /** Bytes that a peer may always send during a QUIC handshake, besides application data. */
  handshakeAllowanceBytes: 8 * KiB,
  /** Bytes beyond their allowances that the QUIC handshakes of a port share. Beyond this, the largest is closed. */
  handshakesSharedBytesMax: 1 * MiB,
  /** Bytes that a peer may send during one QUIC handshake. */
  handshakeBytesMax: 128 * KiB,
  /** Size in DER of a chain with which a node dials over QUIC. BoringSSL buffers 16 KiB for two session tickets, which contain it. */
  quicChainBytesMax: 7_800,
  /** Size in DER of any chain. OpenSSL and BoringSSL accept no larger one. */
  chainBytesMax: 100 * KiB,
  /** Intermediates that a peer reads from a chain. It bounds the signature checks that a forged ticket can cause. */
  intermediatesMax: 4,
  /** Default UDP payload size. It fits an Ethernet frame with tunnel headers. */
  datagramBytesWan: 1_350,
  /** UDP payload size on IPv4 loopback. */
  datagramBytesLoopback: 65_507,
  /** Minimum window of a stream whose reader has begun: its sender may be this far, plus one message, ahead. */
  streamWindowBytesMin: 64 * KiB,
  /**
   * Unread replies per connection, or the client's buffer memory if that is more. Beyond this, the stream that has been unread
   * for longest fails with `OVERLOADED`.
   */
  unreadBytesMax: 256 * MiB,
  /** Unsent bytes per stream at which the writer waits; less while many streams are sending. */
  streamBufferHighWaterBytes: 1 * MiB,
  /** Unsent bytes per stream at which the writer resumes. */
  streamBufferLowWaterBytes: 256 * KiB,
  /** Unsent bytes per connection. Calls wait or fail below this, and a connection that exceeds it is closed. */
  connectionBufferBytesMax: 128 * MiB,
  /** Streams over the lifetime of a connection, which is then closed: quiche 0.18 keeps state for each. */
  connectionStreamsMax: 1_048_576,
  /** Streams after which a QUIC connection is replaced. In quiche 0.18, a stream after the 4,096th can stall past 1 GiB. */
  quicStreamsToReplace: 3_000,
  /** Further streams that it carries until its replacement is ready. */
  quicStreamsSpare: 1_000,
  /** Replaced connections to a peer that long-lived streams keep open. With this many, `quicStreamsToReplace` is suspended. */
  retiredConnectionsMax: 64,
  /** Bytes of incomplete frames per connection. Further calls get `OVERLOADED`. */
  reassemblyBytesMax: 128 * MiB,
  /** Length of an error message. Longer ones are truncated with `…`. */
  errorMessageCharsMax: 1_024,
  /** Length of a method's latest error message in `flotilla status` and the dashboard. Longer ones are truncated with `…`. */
  faultMessageCharsMax: 512,
  /** Number of direct and indirect causes of an exception that are described, or passed on from a pool. */
  errorCausesMax: 16,
  /** Size of an encoded error at which its `details` are replaced by `{ omitted }`. */
  errorBytesMax: 32 * KiB,
  /** Cap on a `retryAfterMs` received from a peer. */
  retryAfterMsMax: 3_600_000,
  /** Methods per worker. */
  workerMethodsMax: 1_024,
  /** Tags per worker. */
  workerTagsMax: 31,
  /** Encoded size of a worker's tags, including the reserved role tag. They travel in gossip datagrams. */
  workerTagsBytesMax: 512,
  /** Length of a tag name. */
  tagNameCharsMax: 128,
  /** Length of a tag value. */
  tagValueCharsMax: 256,
  /** Length at which the reason of an unready worker is truncated. */
  unreadyReasonCharsMax: 256,
  /** Permissions per access rule. */
  ruleRightsMax: 256,
  /** Length of a permission. */
  rightCharsMax: 1_024,
  /** Directors that bootstrap a cluster. More can join later. */
  bootstrapDirectorsMax: 9,
  /** Members of a Raft group, including learners. */
  groupMembersMax: 64,
  /** Highest Raft group id. */
  groupIdMax: 65_535,
  /** Key prefixes with a limit (`flotilla access limit`). */
  kvKeyLimitsMax: 100,
  /** Workers that share a certificate: 5,000, and their replacements during a deploy. */
  sharedCertificateWorkersMax: 10_000,
  /** Total methods and tags of those workers. */
  sharedCertificateMethodsMax: 200_000,
  /** Total size of their registry records. */
  sharedCertificateBytesMax: 16 * MiB,
  /** Default and upper bound of `balancing.lapsedMsMax`: how long a worker is used after its lease has expired. */
  lapsedWorkerMsMax: 600_000,
  /** Total size of the records of such workers that a director remembers, or that a client keeps without using them. */
  lapsedWorkersBytesMax: 16 * MiB,
  /** Size of a key. */
  kvKeyBytesMax: 4 * KiB,
  /** Size of a value below feature level 5. */
  kvValueBytesMax: 1 * MiB,
  /** Size of a value from feature level 5. */
  kvLargeValueBytesMax: 2_000 * KiB,
  /** Comparisons per transaction, and operations per branch. */
  kvTxnOpsMax: 128,
  /** Nesting depth of transactions. */
  kvTxnDepthMax: 16,
  /** Comparisons and operations per transaction, including nested ones. */
  kvTxnStepsMax: 1_024,
  /** The same for etcd clients; see `metadata.etcd.txnOpsMax`. */
  kvLargeTxnStepsMax: 65_536,
  /** Size of an encoded command, such as a transaction. */
  kvCommandBytesMax: 3 * MiB,
  /** Size of the keys and values in one reply. Larger ranges are paginated. */
  kvReplyBytesMax: 2 * MiB,
  /** Keys deleted per event-loop iteration. Below feature level 5, larger deletes are rejected. */
  kvDeletedKeysMax: 10_000,
  /** Keys counted per transaction or read request. Clients continue a count with further requests. */
  kvCountedKeysMax: 10_000,
  /**
   * Keys, tombstones and old versions scanned by one command. Entries skipped in the 2 ranges that skip most do not
   * count.
   */
  kvVisitedKeysMax: 250_000,
  /** Size of all keys and values, including history. */
  kvBytesMax: 1024 * MiB,
  /** Part of `kvBytesMax` reserved for the cluster, so that workers can always register. */
  kvClusterBytes: 64 * MiB,
  /** Leases, including client sessions. One user gets at most as many as remain free. */
  kvLeasesMax: 100_000,
  /** Part of `kvLeasesMax` reserved for the cluster, which needs one per worker. */
  kvClusterLeases: 25_000,
  /** Minimum lease TTL. */
  kvLeaseTtlMsMin: 100,
  /** Maximum lease TTL. */
  kvLeaseTtlMsMax: 7 * 24 * 3_600_000,
  /** Maximum TTL of a lease with a caller-chosen id, as in etcd. */
  kvCreatedLeaseTtlMsMax: 9_000_000_000_000,
  /** Unacknowledged commands per client session whose replies are stored. */
  kvSessionCommandsMax: 1_024,
  /** Stored replies per session. The oldest are evicted first. */
  kvSessionBytesMax: 1 * MiB,
  /** Stored replies of all sessions. Beyond this, only small replies are stored. */
  kvSessionsBytesMax: 128 * MiB,
  /**
   * Watch slots per director on shared streams. A key takes 1 and a range 4, plus 1 per 256 bytes of its bounds. One
   * certificate gets at most as many as remain free.
   */
  kvWatchesMax: 100_000,
  /** Requests per message that starts or cancels watches. */
  kvWatchRequestsMax: 256,
  /** Size of such a message. */
  kvWatchRequestsBytesMax: 16 * KiB,
  /** Size of a snapshot chunk, unless a single record is larger. */
  kvSnapshotChunkBytes: 256 * KiB,
  /** Size of a job's encoded input, and of each of its replies. */
  jobMessageBytesMax: 512 * KiB,
  /** Length of a job's id. */
  jobIdCharsMax: 256,
  /** Length at which a job's error message is truncated. */
  jobErrorCharsMax: 1_000,
  /** Size above which the `details` of a job's error are omitted. */
  jobDetailsBytesMax: 8 * KiB,
  /** Attempts in the history of a job. */
  jobAttemptsKeptMax: 5,
  /** Length at which an error message in that history is truncated. */
  jobAttemptErrorCharsMax: 300,
  /** Length at which a stack in that history is truncated. */
  jobStackCharsMax: 1_500,
  /** Ancestors of a job. */
  jobDepthMax: 16,
  /** Jobs per request. */
  jobsPerRequestMax: 1_000,
  /** Running jobs per worker. Children can run in addition to the parents that wait for them, up to 3 times this in total. */
  jobsPerWorkerMax: 2_000,
  /** Methods that have jobs. One identity adds at most as many as remain free. */
  jobMethodsMax: 512,
  /** Different filters among the unfinished jobs of a method. */
  jobFiltersMax: 64,
  /** Raft groups per director with separate metrics. The rest are aggregated. */
  measuredGroupsMax: 32,
  /** Size of a write-ahead log record with several entries. A larger entry gets a separate record. */
  walRecordBytes: 1 * MiB,
  /** Size of any write-ahead log record, and so of a log entry. */
  walRecordBytesMax: 256 * MiB,
  /** Size at which a log write takes no further entries. */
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
