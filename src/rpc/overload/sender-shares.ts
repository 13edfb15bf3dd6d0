import { Tally } from '../../base/index.js';

/** Keeps a queue that all senders share from shedding the calls of a modest sender because of another one's flood. */
export class SenderShares {
  private readonly waiting = new Tally();
  private senders = 0;
  private total = 0;

  /** Counts a call that enters (1) or leaves (-1) the queue. */
  count(by: 1 | -1, sender: Sender): void {
    const key = keyOf(sender);
    const before = this.waiting.of(key);
    if (before === 0 || before + by === 0) this.senders += by;
    this.waiting.add(key, by);
    this.total += by;
  }

  /** The queue's size if no sender had more calls than this one. Pass it to `QueueDiscipline.sheds`. */
  sizeFor(sender: Sender): number {
    return Math.min(this.total, this.senders * this.waiting.of(keyOf(sender)));
  }
}

/** A fairness key, or at a server the context of a call. */
type Sender = string | { readonly peer: { readonly fingerprint: string }; readonly fairnessKey?: string | undefined };

function keyOf(sender: Sender): string {
  return typeof sender === 'string' ? sender : `${sender.peer.fingerprint} ${sender.fairnessKey ?? ''}`;
}
