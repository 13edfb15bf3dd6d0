/** A worker process as the client sees it. The object is replaced when the worker restarts or is reconnected. */
export interface ObservedWorker {
  readonly record: { readonly id: string; readonly instance: string };
  /** The attempts that were sent to it. */
  readonly calls: number;
  readonly standing: { readonly responds: boolean; readonly isDraining: boolean; readonly presence: string };
}

export interface WorkerEvent {
  /** Since the start of the test, including the warm-up. */
  readonly atMs: number;
  readonly worker: string;
  readonly event: 'joined' | 'left' | 'stopped responding' | 'recovered';
}

/** Follows the workers during a test: the attempts that each receives, and when they join and leave. */
export class WorkerLog {
  readonly events: WorkerEvent[] = [];
  private readonly totals = new Map<string, number>();
  private readonly counted = new WeakMap<ObservedWorker, number>();
  private listed: readonly ObservedWorker[];
  private members: ReadonlyMap<string, Member>;

  /** Calls that `workers` have already received are not counted. */
  constructor(workers: readonly ObservedWorker[]) {
    for (const worker of workers) this.counted.set(worker, worker.calls);
    this.listed = workers;
    this.members = membersOf(workers);
  }

  /** Takes the client's current workers. Returns the attempts of each since the last update. */
  update(workers: readonly ObservedWorker[], atMs: number): ReadonlyMap<string, number> {
    const added = new Map<string, number>();
    // A worker that has left may have received calls since it was last listed.
    for (const worker of [...this.listed, ...workers]) {
      addTo(added, worker.record.id, worker.calls - (this.counted.get(worker) ?? 0));
      this.counted.set(worker, worker.calls);
    }
    for (const [id, calls] of added) addTo(this.totals, id, calls);
    this.listed = workers;
    this.noteChanges(membersOf(workers), Math.round(atMs));
    return added;
  }

  /** Forgets the attempts so far, as at the end of a warm-up. */
  resetCounts(): void {
    this.totals.clear();
  }

  /** The attempts of each worker, sorted by worker id. */
  counts(): [id: string, calls: number][] {
    return [...this.totals].sort(([a], [b]) => ID_ORDER.compare(a, b));
  }

  private noteChanges(members: ReadonlyMap<string, Member>, atMs: number): void {
    const note = (worker: string, event: WorkerEvent['event']): void => {
      if (this.events.length < EVENTS_MAX) this.events.push({ atMs, worker, event });
    };
    for (const [id, { instance }] of this.members) if (members.get(id)?.instance !== instance) note(id, 'left');
    for (const [id, { instance, responds }] of members) {
      const before = this.members.get(id);
      if (before?.instance !== instance) note(id, 'joined');
      else if (before.responds !== responds) note(id, responds ? 'recovered' : 'stopped responding');
    }
    this.members = members;
  }
}

interface Member {
  readonly instance: string;
  readonly responds: boolean;
}

/** A worker has left once it drains, or has lost its lease and does not respond. */
function membersOf(workers: readonly ObservedWorker[]): ReadonlyMap<string, Member> {
  const active = workers.filter(({ standing }) => !standing.isDraining && standing.presence === 'running');
  return new Map(
    active.map(({ record, standing }) => [record.id, { instance: record.instance, responds: standing.responds }]),
  );
}

export function addTo(counts: Map<string, number>, key: string, count: number): void {
  counts.set(key, (counts.get(key) ?? 0) + count);
}

export const ID_ORDER = new Intl.Collator('en', { numeric: true });
const EVENTS_MAX = 1_000;
