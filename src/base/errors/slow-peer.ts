/**
 * Whether the cause of a late handshake says that the peer is there, so that no address or firewall is to blame. It takes
 * the text, because that is all that errors and the reports of other nodes contain.
 */
export function showsSlowPeer(cause: string): boolean {
  return /the peer answers, but|accepts connections, but/.test(cause);
}

export const SLOW_TCP_PEER = 'the TCP port accepts connections, but the peer is paused or overloaded';
