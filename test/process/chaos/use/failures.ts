import { RpcError } from '../../../../src/index.js';
import { isDefect } from '../../../support/defects.js';

/** How many operations have failed, by the code of their error. */
export class Failures {
  readonly counts = new Map<string, number>();
  private readonly onWrong: (message: string) => void;

  /** @param onWrong called for an error that no fault excuses */
  constructor(onWrong: (message: string) => void) {
    this.onWrong = onWrong;
  }

  get total(): number {
    return [...this.counts.values()].reduce((sum, count) => sum + count, 0);
  }

  add(thrown: unknown): RpcError {
    const error = RpcError.from(thrown);
    if (isDefect(thrown)) this.onWrong(`no fault explains ${error.reason}: ${thrown}`);
    this.counts.set(error.reason, (this.counts.get(error.reason) ?? 0) + 1);
    return error;
  }
}
