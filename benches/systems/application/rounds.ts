import { type Figure, median, medianRows, type Row, summaryOf } from '../../harness/row.js';
import type { MeasuredBurst } from './deployment.js';

/** The rounds of one system in one case. */
export class Rounds {
  readonly figures: Figure[][] = [];
  private readonly where: Pick<Row, 'suite' | 'case' | 'system'>;
  private readonly latenciesMs: (readonly number[])[] = [];

  constructor(caseName: string, system: string) {
    this.where = { suite: 'application', case: caseName, system };
  }

  /** The system falls behind an open loop in most rounds, so its latency would grow with the length of a round. */
  get isOverloaded(): boolean {
    const answered = this.valuesOf('answered');
    return answered.length > 0 && median(answered) < 95;
  }

  /** The system is so far behind that further rounds would only take time. */
  get isFarBehind(): boolean {
    const answered = this.valuesOf('answered');
    return answered.length >= 3 && Math.max(...answered) < 70;
  }

  add(figures: Figure[]): void {
    this.figures.push(figures);
  }

  /** @param item what the burst's `calls` are, for the names of the metrics */
  addBurst(burst: Omit<MeasuredBurst, 'servingCpuUs'>, item: 'Call' | 'Message' = 'Call'): void {
    const { calls, elapsedMs, cpuUs, clientCpuUs, fullCollections, answeredPercent, latenciesMs } = burst;
    const cpu = [
      { metric: `cpuUsPer${item}`, value: cpuUs / calls, unit: 'us' },
      { metric: `clientCpuUsPer${item}`, value: clientCpuUs / calls, unit: 'us' },
    ];
    if (answeredPercent === undefined || latenciesMs === undefined) {
      this.add([
        { metric: 'rps', value: (1_000 * calls) / elapsedMs, unit: 'calls/s' },
        ...cpu,
        { metric: 'fullGcsPer100Calls', value: (100 * fullCollections) / calls, unit: 'GCs' },
      ]);
      return;
    }
    this.latenciesMs.push(latenciesMs);
    this.add([
      { metric: 'answered', value: answeredPercent, unit: '%' },
      ...cpu,
      { metric: 'p50Ms', value: percentile(latenciesMs, 50), unit: 'ms' },
      { metric: 'p99Ms', value: percentile(latenciesMs, 99), unit: 'ms' },
    ]);
  }

  /** The medians. An overloaded system has only `answered`, because its other figures are not those of the offered rate. */
  rows(): Row[] {
    const rows = medianRows(this.where, this.figures);
    if (this.isOverloaded) return rows.filter(({ metric }) => metric === 'answered');
    if (this.latenciesMs.length === 0) return rows;
    // A median of short rounds hides rare stalls.
    const value = percentile(this.latenciesMs.flat(), 99);
    return [...rows, { ...this.where, metric: 'allRoundsP99Ms', value, unit: 'ms' }];
  }

  /**
   * The row `METRIC/LABEL`: the median ratio to another system in the same round, which cancels the machine's drift.
   * Empty if either system is overloaded.
   */
  ratioRows(metric: string, other: Rounds | undefined, label: string): Row[] {
    if (other === undefined || other.isOverloaded || this.isOverloaded) return [];
    const theirs = other.valuesOf(metric);
    const ratios = this.valuesOf(metric).map((value, round) => value / (theirs[round] as number));
    return [{ ...this.where, metric: `${metric}/${label}`, ...summaryOf(ratios), unit: 'x' }];
  }

  private valuesOf(metric: string): number[] {
    return this.figures
      .flat()
      .filter((figure) => figure.metric === metric)
      .map(({ value }) => value);
  }
}

function percentile(values: readonly number[], percent: number): number {
  return Float64Array.from(values).sort()[Math.ceil((values.length * percent) / 100) - 1] as number;
}
