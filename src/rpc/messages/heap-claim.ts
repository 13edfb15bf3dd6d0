import type { BufferBudget } from '../../transport/index.js';

/** The heap that the decoded messages of one call take. Only whole units count, so small messages never ask the budget. */
export class HeapClaim {
  private readonly budget: Pick<BufferBudget, 'holdDecoded'>;
  private readonly fingerprint: string;
  private readonly rejection: () => Error;
  private bytes = 0;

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
    const units = Math.floor(heldBytes / COUNTED_BYTES) - Math.floor(this.bytes / COUNTED_BYTES);
    if (units !== 0 && !this.budget.holdDecoded(this.fingerprint, units * COUNTED_BYTES)) throw this.rejection();
    this.bytes = heldBytes;
  }

  readonly release = (): void => this.resize(0);

  /** Releases the claim at the latest when `owner` is collected. It must not grow any more. */
  releaseWith(owner: object): void {
    if (this.bytes >= COUNTED_BYTES) dropped.register(owner, this.release);
  }
}

/** Releases the memory of streams that a program has dropped without reading them to their end. */
export const dropped = new FinalizationRegistry<() => void>((release) => release());

/** Message memory is accounted in units of this size. */
export const COUNTED_BYTES = 16 * 1024;
