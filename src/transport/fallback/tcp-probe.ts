import { Socket } from 'node:net';
import { messageOf, type SocketAddress } from '../../base/index.js';
import { performance } from '../../system/index.js';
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

/**
 * Connects and sends only FIN. A node of any release answers by closing its side, which its kernel would not do. A proxy
 * may turn that into a reset. A late reset is no answer: the node has died, or was not ready in time.
 */
export const probeTcp: StartTcpProbe = (from, to, done) => {
  const socket = new Socket();
  let failure: string | undefined;
  const startedMs = performance.now();
  const onClose = (): void => {
    const isAnswered = probe.isAccepted && (failure === undefined || performance.now() - startedMs < PROMPT_MS);
    done(isAnswered ? undefined : `the TCP connection has failed: ${failure}`);
  };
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

/** Longer than two round trips, and shorter than the handshake timeout after which a node resets a probe. */
const PROMPT_MS = 1_000;
