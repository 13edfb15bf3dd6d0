/** Counts since the start of the network. The field names are public, as metrics and in the status. */
export class PeerNetworkCounters {
  messagesSent = 0;
  messagesReceived = 0;
  /** The frames that carried those messages, and their bytes. */
  framesSent = 0;
  framesReceived = 0;
  frameBytesSent = 0;
  frameBytesReceived = 0;
  /** Links on which the peer has answered, and those of them that broke. */
  linksOpened = 0;
  linksBroken = 0;
  /** How often the connections to a peer were abandoned because it did not answer a ping. */
  silences = 0;
  /** How often a peer was restarted. */
  restarts = 0;
  /** Messages dropped because too many bytes were waiting, and flushes dropped because there was no connection. */
  droppedOverBudget = 0;
  droppedUnreachable = 0;
  /** Messages for a group that this director does not run. */
  droppedUnknownGroup = 0;
  /** Links and calls that were rejected because the peer belongs to another cluster. */
  refusedCluster = 0;
  /** Frames and messages that no correct peer sends. */
  violations = 0;
  proposalsForwarded = 0;
  proposalsReceived = 0;
  snapshotsSent = 0;
  snapshotsReceived = 0;
  /** Transfers that were started again, and those of them that continued where the last attempt ended. */
  snapshotRetries = 0;
  snapshotsResumed = 0;
  /** Bytes of snapshots before and after compression. */
  snapshotBytes = 0;
  snapshotBytesSent = 0;
  snapshotBytesReceived = 0;
}
