import type { TrafficClass } from './connection.js';

/** An endpoint's cumulative counters. They are updated in place and may be read at any time. */
export class EndpointCounters {
  datagramsReceived = 0;
  datagramsSent = 0;
  bytesReceived = 0;
  bytesSent = 0;
  /** Stream bytes by traffic class, excluding QUIC overhead and retransmissions. */
  controlBytesSent = 0;
  dataBytesSent = 0;
  bulkBytesSent = 0;
  controlBytesReceived = 0;
  dataBytesReceived = 0;
  bulkBytesReceived = 0;
  /** Packets that had to be retransmitted. May lag by a few seconds. */
  packetsLost = 0;
  /** Datagrams sent with UDP GSO (cut) and received with UDP GRO (joined). Included in the totals above. */
  datagramsCut = 0;
  datagramsJoined = 0;
  /** Datagrams that carry a fragment of a long packet. Included in the totals above. */
  fragmentsSent = 0;
  fragmentsReceived = 0;
  /** Datagrams that were dropped on arrival, by cause. */
  droppedMalformed = 0;
  droppedSmallInitial = 0;
  droppedUnknownConnection = 0;
  droppedAddressMismatch = 0;
  droppedOverLimit = 0;
  /** Dropped because too many datagrams, from this source or overall, have not led to a connection. */
  droppedOverBudget = 0;
  /**
   * Datagrams of a connection that QUIC could not process: duplicates, forgeries, and wrongly split GRO buffers. May
   * lag by a few seconds.
   */
  droppedUnreadable = 0;
  /** Datagrams of the protocol that shares the port with QUIC (see `Endpoint.datagrams`). */
  foreignReceived = 0;
  foreignSent = 0;
  /** Datagrams of that protocol that were dropped, in either direction. */
  foreignDropped = 0;
  /** Stateless resets sent for unknown connections, and connections ended by a stateless reset. */
  resetsSent = 0;
  resetsReceived = 0;
  retriesSent = 0;
  versionNegotiationsSent = 0;
  connectionsAccepted = 0;
  connectionsOpened = 0;
  connectionsRefused = 0;
  connectionsClosed = 0;
  /** Connections that were closed because no bytes could be sent, although the peer was reading. */
  connectionsStalled = 0;
  /** How often a stream had to wait in order to keep the queue of its path short. */
  transferWaits = 0;
  handshakesFull = 0;
  handshakesResumed = 0;
  handshakesEarlyData = 0;
  handshakesFailed = 0;
}

export function countSent(counters: EndpointCounters, trafficClass: TrafficClass, bytes: number): void {
  if (trafficClass === 'data') counters.dataBytesSent += bytes;
  else if (trafficClass === 'bulk') counters.bulkBytesSent += bytes;
  else counters.controlBytesSent += bytes;
}

export function countReceived(counters: EndpointCounters, trafficClass: TrafficClass, bytes: number): void {
  if (trafficClass === 'data') counters.dataBytesReceived += bytes;
  else if (trafficClass === 'bulk') counters.bulkBytesReceived += bytes;
  else counters.controlBytesReceived += bytes;
}
