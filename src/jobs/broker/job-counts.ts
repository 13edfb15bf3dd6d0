import { Tally } from '../../base/index.js';
import { type JobRecord, submitterOf } from './record.js';

/** Counts jobs of one method by filter and submitter, so that the queue gauges need not visit the backlog. */
export class JobCounts {
  private readonly byFilter = new Map<string, Tally>();

  add(record: JobRecord, by: 1 | -1): void {
    const { filter = '' } = record.policy;
    let bySubmitter = this.byFilter.get(filter);
    if (bySubmitter === undefined) {
      bySubmitter = new Tally();
      this.byFilter.set(filter, bySubmitter);
    }
    bySubmitter.add(submitterOf(record), by);
    if (bySubmitter.size === 0) this.byFilter.delete(filter);
  }

  has(filter: string, submitter: string): boolean {
    return (this.byFilter.get(filter)?.of(submitter) ?? 0) > 0;
  }

  entries(): Iterable<[filter: string, bySubmitter: Tally]> {
    return this.byFilter.entries();
  }
}
