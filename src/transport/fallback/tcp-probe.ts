import { Socket } from 'node:net';
import { messageOf, type SocketAddress } from '../../base/index.js';
import { tcpRoute } from '../tcp-route.js';

/** Finds out over TCP whether a peer's event loop is running, at a fraction of the cost of a handshake. */
export interface TcpProbe {
  /** Whether the peer's kernel has accepted the connection, as it also does for a process that is paused or slow. */
  readonly isAccepted: boolean;
  /** Ends the probe without an outcome. */
  cancel(): void;
}

/** @param done called later, without `failure` if the peer's process has answered */
export type StartTcpProbe = (from: SocketAddress, to: SocketAddress, done: (failure?: string) => void) => TcpProbe;

/** Connects and sends only FIN. A node of any release answers by closing its side, which its kernel would not do. */
export const probeTcp: StartTcpProbe = (from, to, done) => {
  const socket = new Socket();
  let failure: string | undefined;
  const onClose = (): void => done(probe.isAccepted ? undefined : `the TCP connection has failed: ${failure}`);
  const probe = { isAccepted: false, cancel: () => void socket.off('close', onClose).destroy() };
  socket.once('close', onClose);
  socket.on('error', (error: NodeJS.ErrnoException) => {
    failure = error.message || error.code;
  });
  // Another program owns the port. The TLS handshake will report that.
  socket.once('data', () => socket.destroy());
  try {
    socket.connect(tcpRoute(from, to), () => {
      probe.isAccepted = true;
      socket.end();
    });
  } catch (error) {
    failure = messageOf(error);
    socket.destroy();
  }
  return probe;
};
