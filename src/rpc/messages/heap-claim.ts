import type { BufferBudget } from '../../transport/index.js';

/** The heap that the decoded messages of one call take. */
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
}

/** Message memory is accounted in units of this size. */
export const COUNTED_BYTES = 16 * 1024;
