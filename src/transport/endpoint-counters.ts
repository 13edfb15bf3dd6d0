import type { TrafficClass } from './connection.js';

/** An endpoint's cumulative counters. They are updated in place and may be read at any time. */
export interface EndpointCounters {
  datagramsReceived: number;
  datagramsSent: number;
  bytesReceived: number;
  bytesSent: number;
  /** Stream bytes by traffic class, excluding QUIC overhead and retransmissions. */
  controlBytesSent: number;
  dataBytesSent: number;
  bulkBytesSent: number;
  controlBytesReceived: number;
  dataBytesReceived: number;
  bulkBytesReceived: number;
  /** Packets that had to be retransmitted. May lag by a few seconds. */
  packetsLost: number;
  /** Datagrams sent with UDP GSO (cut) and received with UDP GRO (joined). Included in the totals above. */
  datagramsCut: number;
  datagramsJoined: number;
  /** Datagrams that carry a fragment of a long packet. Included in the totals above. */
  fragmentsSent: number;
  fragmentsReceived: number;
  /** Datagrams that were dropped on arrival, by cause. */
  droppedMalformed: number;
  droppedSmallInitial: number;
  droppedUnknownConnection: number;
  droppedAddressMismatch: number;
  droppedOverLimit: number;
  /** Dropped because too many datagrams, from this source or overall, have not led to a connection. */
  droppedOverBudget: number;
  /**
   * Datagrams of a connection that QUIC could not process: duplicates, forgeries, and wrongly split GRO buffers. May
   * lag by a few seconds.
   */
  droppedUnreadable: number;
  /** Datagrams of the protocol that shares the port with QUIC (see `Endpoint.datagrams`). */
  foreignReceived: number;
  foreignSent: number;
  /** Datagrams of that protocol that were dropped, in either direction. */
  foreignDropped: number;
  /** Stateless resets sent for unknown connections, and connections ended by a stateless reset. */
  resetsSent: number;
  resetsReceived: number;
  retriesSent: number;
  versionNegotiationsSent: number;
  connectionsAccepted: number;
  connectionsOpened: number;
  connectionsRefused: number;
  connectionsClosed: number;
  /** Connections that were closed because no bytes could be sent, although the peer was reading. */
  connectionsStalled: number;
  handshakesFull: number;
  handshakesResumed: number;
  handshakesEarlyData: number;
  handshakesFailed: number;
}

/** The counters that a custom endpoint may omit. */
export type OptionalCounter =
  | `${TrafficClass}Bytes${'Sent' | 'Received'}`
  | `${'fragments' | 'resets'}${'Sent' | 'Received'}`
  | 'packetsLost'
  | 'connectionsStalled'
  | 'datagramsCut'
  | 'datagramsJoined'
  | 'droppedOverBudget'
  | 'droppedUnreadable';

export function newEndpointCounters(): EndpointCounters {
  return {
    datagramsReceived: 0,
    datagramsSent: 0,
    bytesReceived: 0,
    bytesSent: 0,
    controlBytesSent: 0,
    dataBytesSent: 0,
    bulkBytesSent: 0,
    controlBytesReceived: 0,
    dataBytesReceived: 0,
    bulkBytesReceived: 0,
    packetsLost: 0,
    datagramsCut: 0,
    datagramsJoined: 0,
    fragmentsSent: 0,
    fragmentsReceived: 0,
    droppedMalformed: 0,
    droppedSmallInitial: 0,
    droppedUnknownConnection: 0,
    droppedAddressMismatch: 0,
    droppedOverLimit: 0,
    droppedOverBudget: 0,
    droppedUnreadable: 0,
    foreignReceived: 0,
    foreignSent: 0,
    foreignDropped: 0,
    resetsSent: 0,
    resetsReceived: 0,
    retriesSent: 0,
    versionNegotiationsSent: 0,
    connectionsAccepted: 0,
    connectionsOpened: 0,
    connectionsRefused: 0,
    connectionsClosed: 0,
    connectionsStalled: 0,
    handshakesFull: 0,
    handshakesResumed: 0,
    handshakesEarlyData: 0,
    handshakesFailed: 0,
  };
}
