/** How snapshots are transferred to members that need one. */
export interface SnapshotTransferOptions {
  /** Maximum bytes per second that all transfers of this process send together, after compression. */
  readonly bytesPerSecond: number;
  /**
   * The uncompressed bytes of one chunk. Larger chunks cost less per byte, but more is resent when a connection breaks.
   */
  readonly chunkBytes: number;
  /**
   * Chunks of at least this many bytes are compressed, unless that saves less than 20%. `Infinity` turns compression
   * off, which is better when the network is faster than the compression (about 100 MB/s).
   */
  readonly compressAboveBytes: number;
  /**
   * Maximum number of transfers that are received at the same time. Others wait. Each needs memory for one or two
   * chunks.
   */
  readonly receiversMax: number;
  /** A transfer is restarted after this long without progress, in milliseconds. */
  readonly stallMs: number;
  /**
   * The transfer is abandoned after this many attempts without progress. The leader then starts another one with its
   * newest snapshot.
   */
  readonly attemptsMax: number;
}

/** Options of the network between directors. */
export interface PeerNetworkOptions {
  /**
   * Maximum bytes that may wait for one peer. Further large appends are dropped and reported as lost. A larger value
   * avoids that with many groups, but needs more memory while a peer is slow.
   */
  readonly peerBytesMax: number;
  /** The same for all peers of this process together. */
  readonly processBytesMax: number;
  /**
   * A connection on which the peer has not answered for this long, in milliseconds, is redialed. QUIC retransmits the
   * first packets of a connection at growing intervals, so after a network partition a new one is ready sooner. It has
   * to be longer than two round trips.
   */
  readonly connectMsMax: number;
  /** A peer is pinged before the next message when nothing has arrived from it for this long, in milliseconds. */
  readonly pingAfterMs: number;
  /**
   * When a peer does not answer a ping for this long, in milliseconds, its connections are replaced. QUIC itself would
   * wait for its idle timeout, even when the peer is a new process that does not know the old connection. A shorter
   * time finds a restarted peer sooner, but one that is too short breaks connections to busy peers.
   */
  readonly silenceMsMax: number;
  /**
   * While any group may be quiesced, this director sends node heartbeats to its peers at this interval, in
   * milliseconds.
   */
  readonly aliveIntervalMs: number;
  /**
   * Quiesced groups wake up when the node of their leader, or of another member, sends no node heartbeat for this long.
   */
  readonly aliveTimeoutMs: number;
  /**
   * How long heartbeats and their replies may wait for those of other groups, in milliseconds, when nothing else is
   * sent to the peer. With 0, only those of one event-loop iteration share a frame. With hundreds of groups, 5 to 10 ms
   * save most frames, and delay linearizable reads by as much.
   */
  readonly heartbeatWindowMs: number;
  /** Batches of messages with more bytes are compressed, and so are forwarded commands. `Infinity` turns this off. */
  readonly compressAboveBytes: number;
  readonly snapshot: SnapshotTransferOptions;
}
