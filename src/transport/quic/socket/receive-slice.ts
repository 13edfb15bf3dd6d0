import type dgram from 'node:dgram';
import { TransferSlice } from '../transfer-slice.js';
import { FRAGMENT } from './fragments.js';
import { handleOf } from './udp-handle.js';

/**
 * Limits the time for which a socket receives in a turn of the event loop. Node.js reads up to 32 messages in a row, of which
 * each may contain 48 datagrams. During a transfer that takes 10 ms and more, and small calls on other sockets wait. After
 * the slice the rest stays in the buffer of the kernel until the next turn.
 */
export class ReceiveSlice {
  private readonly socket: dgram.Socket;
  private readonly slice = new TransferSlice();
  private isOpen = false;
  private isStopped = false;

  constructor(socket: dgram.Socket) {
    this.socket = socket;
  }

  /** Call it before a message is handled. Short ones do not begin a slice, because 32 of them are quick. */
  begin(message: Buffer): void {
    if (this.isOpen || message.length < LONG_BYTES) return;
    this.isOpen = true;
    this.slice.begin(performance.now(), message[0] === FRAGMENT);
    setImmediate(this.endTurn);
  }

  /** Call it when a message was handled. */
  check(): void {
    if (!this.isOpen || this.isStopped || !this.slice.isOver(performance.now())) return;
    this.isStopped = handleOf(this.socket).recvStop?.() === 0;
  }

  private readonly endTurn = (): void => {
    this.isOpen = false;
    if (!this.isStopped) return;
    this.isStopped = false;
    handleOf(this.socket).recvStart?.();
  };
}

const LONG_BYTES = 4_096;
