import type { RpcError } from '../../src/base/index.js';
import type { KvInput, KvOperation, KvOutput } from '../../src/testing/index.js';

/** The operations of all clients on all keys. */
export class KvHistory {
  readonly operations: KvOperation[] = [];
  private readonly pending = new Set<Pending>();
  private begun = 0;

  get pendingCount(): number {
    return this.waiting.length;
  }

  /** The operations that have no result yet, of clients that still run. */
  get waiting(): readonly Pending[] {
    return [...this.pending].filter(({ isAlive }) => isAlive());
  }

  get size(): number {
    return this.begun;
  }

  begin(operation: Pending): Pending {
    this.begun += 1;
    this.pending.add(operation);
    return operation;
  }

  end(pending: Pending, { output, revision }: KvAnswer, returnedAt: number): void {
    this.pending.delete(pending);
    this.operations.push({ ...pending, output, revision, returnedAt });
  }

  /** A write that failed may have been executed, now or later, unless its error says otherwise. */
  failed(pending: Pending, error: RpcError): void {
    this.pending.delete(pending);
    if (error.maybeExecuted && pending.input.type !== 'get') this.operations.push(unknownOutcome(pending));
  }

  /** Ends the history: what has no result yet may have been executed. */
  close(): readonly KvOperation[] {
    for (const pending of this.pending) this.operations.push(unknownOutcome(pending));
    this.pending.clear();
    return this.operations;
  }
}

export interface KvAnswer {
  readonly output: KvOutput;
  /** The store revision in the response. */
  readonly revision: number;
}

export interface Pending {
  readonly client: string;
  readonly key: string;
  readonly input: KvInput;
  readonly invokedAt: number;
  /** Whether the process that began the operation still runs. */
  isAlive(): boolean;
}

function unknownOutcome(pending: Pending): KvOperation {
  return { ...pending, output: undefined, returnedAt: Number.POSITIVE_INFINITY };
}
