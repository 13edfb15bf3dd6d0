import type { Duplex } from 'node:stream';
import type { ConnectTarget } from '../../../src/transport/index.js';

/** A protocol that provides pipes: reliable sequences of bytes in both directions, with mutual TLS. */
export interface Carrier {
  /** Whether a connection of the protocol can have more than one pipe. */
  readonly hasManyPipes: boolean;
  /** Accepts pipes at this port of loopback, or at a free one for 0. */
  listen(port: number, onPipe: (pipe: Duplex) => void): Promise<Listener>;
  /** Starts a connection. A failure is an error of its pipes. */
  dial(target: ConnectTarget): Dialled;
}

export interface Listener {
  readonly port: number;
  close(): void;
}

export interface Dialled {
  /** The pipe accepts writes immediately, even while connecting. */
  openPipe(): Duplex;
  close(): void;
}
