/** What the page of a load test shows. All text is plain text. */
export interface ReportPage {
  readonly title: string;
  readonly verdict: 'passed' | 'incomplete' | 'failed';
  readonly problems: readonly string[];
  readonly notes: readonly string[];
  readonly summary: readonly (readonly [name: string, value: string])[];
  readonly charts: readonly ReportChart[];
  readonly tables: readonly ReportTable[];
}

export interface ReportChart {
  readonly title: string;
  /** `offered` is a rate. `nines` is a percentile: 1 for 90 %, 2 for 99 %. */
  readonly x: { readonly unit: 'seconds' | 'offered' | 'nines'; readonly values: readonly number[] };
  readonly unit: 'perSecond' | 'ms' | 'share';
  readonly series: readonly { readonly label: string; readonly values: readonly (number | null)[] }[];
  /** Labelled positions on the horizontal axis. */
  readonly marks?: readonly { readonly at: number; readonly label: string }[];
}

/** A table whose cells are formatted. */
export interface ReportTable {
  readonly title: string;
  readonly columns: readonly { readonly title: string; readonly align?: 'left' | 'right' }[];
  readonly rows: readonly (readonly string[])[];
}
