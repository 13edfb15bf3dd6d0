import { Denque } from '../../../base/index.js';

export interface WaitingWrite {
  /** Increases in the order in which writes are made. */
  readonly position: number;
  /** The write has stopped waiting. */
  readonly ended: boolean;
}

/** The writes that wait to be sent, oldest first. */
export class WaitingWrites<Write extends WaitingWrite> {
  private readonly unsent = new Denque<Write>();
  /** The writes that were put back. Once they are sorted, the oldest is last. */
  private readonly returned: Write[] = [];
  private isSorted = true;

  push(write: Write): void {
    this.dropEnded();
    this.unsent.push(write);
  }

  /** Takes back a write that {@link shift} has removed. */
  putBack(write: Write): void {
    if (write.position > (this.returned.at(-1)?.position ?? write.position)) this.isSorted = false;
    this.returned.push(write);
  }

  peek(): Write | undefined {
    if (!this.isSorted) this.returned.sort((a, b) => b.position - a.position);
    this.isSorted = true;
    this.dropEnded();
    return this.returned.at(-1) ?? this.unsent.peekFront();
  }

  /** Removes the write that {@link peek} has returned. */
  shift(): void {
    if (this.returned.length > 0) this.returned.pop();
    else this.unsent.shift();
  }

  private dropEnded(): void {
    while (this.returned.at(-1)?.ended) this.returned.pop();
    while (this.unsent.peekFront()?.ended) this.unsent.shift();
  }
}
