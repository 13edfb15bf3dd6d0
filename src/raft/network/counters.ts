/** Counts since the start of the network. */
export interface PeerNetworkCounters {
  messagesSent: number;
  messagesReceived: number;
  /** The frames that carried those messages, and their bytes. */
  framesSent: number;
  framesReceived: number;
  frameBytesSent: number;
  frameBytesReceived: number;
  /** Links on which the peer has answered, and those of them that broke. */
  linksOpened: number;
  linksBroken: number;
  /** How often the connections to a peer were abandoned because it did not answer a ping. */
  silences: number;
  /** How often a peer was restarted. */
  restarts: number;
  /** Messages dropped because too many bytes were waiting, and flushes dropped because there was no connection. */
  droppedOverBudget: number;
  droppedUnreachable: number;
  /** Messages for a group that this director does not run. */
  droppedUnknownGroup: number;
  /** Links and calls that were rejected because the peer belongs to another cluster. */
  refusedCluster: number;
  /** Frames and messages that no correct peer sends. */
  violations: number;
  proposalsForwarded: number;
  proposalsReceived: number;
  snapshotsSent: number;
  snapshotsReceived: number;
  /** Transfers that were started again, and those of them that continued where the last attempt ended. */
  snapshotRetries: number;
  snapshotsResumed: number;
  /** Bytes of snapshots before and after compression. */
  snapshotBytes: number;
  snapshotBytesSent: number;
  snapshotBytesReceived: number;
}

export function newPeerNetworkCounters(): PeerNetworkCounters {
  return {
    messagesSent: 0,
    messagesReceived: 0,
    framesSent: 0,
    framesReceived: 0,
    frameBytesSent: 0,
    frameBytesReceived: 0,
    linksOpened: 0,
    linksBroken: 0,
    silences: 0,
    restarts: 0,
    droppedOverBudget: 0,
    droppedUnreachable: 0,
    droppedUnknownGroup: 0,
    refusedCluster: 0,
    violations: 0,
    proposalsForwarded: 0,
    proposalsReceived: 0,
    snapshotsSent: 0,
    snapshotsReceived: 0,
    snapshotRetries: 0,
    snapshotsResumed: 0,
    snapshotBytes: 0,
    snapshotBytesSent: 0,
    snapshotBytesReceived: 0,
  };
}
