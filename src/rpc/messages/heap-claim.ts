import type { HeapBudget } from '../../transport/index.js';

/** The heap that the decoded messages of one call take. Only whole units count, so small messages never ask the budget. */
export class HeapClaim {
  private readonly budget: Pick<HeapBudget, 'hold' | 'receive' | 'forget'>;
  private readonly fingerprint: string;
  private readonly rejection: () => Error;
  private bytes = 0;
  private receivedBytes = 0;

  constructor(budget: HeapClaim['budget'], fingerprint: string, rejection: () => Error) {
    this.budget = budget;
    this.fingerprint = fingerprint;
    this.rejection = rejection;
  }

  change(bytes: number): void {
    this.resize(Math.max(0, this.bytes + bytes));
  }

  /** @throws the rejection, if the claim grows and the heap is full */
  resize(heldBytes: number): void {
    const change = wholeUnits(heldBytes) - wholeUnits(this.bytes);
    if (change !== 0 && !this.budget.hold(this.fingerprint, change)) throw this.rejection();
    this.bytes = heldBytes;
  }

  /** Counts a message that its reader may keep after it has got the next one. @throws the rejection, if readers have filled the heap */
  receive(bytes: number): void {
    const change = wholeUnits(this.receivedBytes + bytes) - wholeUnits(this.receivedBytes);
    if (change !== 0 && !this.budget.receive(this.fingerprint, change)) throw this.rejection();
    this.receivedBytes += bytes;
  }

  readonly release = (): void => {
    this.resize(0);
    if (this.receivedBytes >= COUNTED_BYTES) this.budget.forget(this.fingerprint, wholeUnits(this.receivedBytes));
    this.receivedBytes = 0;
  };

  /** Releases the claim at the latest when `owner` is collected. It must not grow any more. */
  releaseWith(owner: object): void {
    if (this.bytes >= COUNTED_BYTES) dropped.register(owner, this.release);
  }
}

function wholeUnits(bytes: number): number {
  return bytes - (bytes % COUNTED_BYTES);
}

/** Releases the memory of streams that a program has dropped without reading them to their end. */
export const dropped = new FinalizationRegistry<() => void>((release) => release());

/** Message memory is accounted in units of this size. */
export const COUNTED_BYTES = 16 * 1024;
