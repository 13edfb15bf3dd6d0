import type { ClusterClient } from '../../../../src/index.js';

/** The events that several clients receive for the same keys, starting with the first change. */
export class WatchUse {
  private readonly watches: Watched[] = [];
  /** Changes that were compared already. */
  private compared = 0;
  private readonly onWrong: (message: string) => void;

  constructor(onWrong: (message: string) => void) {
    this.onWrong = onWrong;
  }

  /** Watches until `signal` is aborted. Call it before the keys are used. */
  start(client: ClusterClient, name: string, prefix: string, signal: AbortSignal): void {
    const watched: Watched = { name, events: [], lastRevision: 0 };
    this.watches.push(watched);
    const read = async (): Promise<void> => {
      for await (const { revision, type, key, entry } of client.metadata.watch(
        { prefix },
        { fromRevision: 1, signal },
      )) {
        if (revision < watched.lastRevision) this.onWrong(`${name} was told of revision ${revision} too late`);
        watched.lastRevision = revision;
        watched.events.push(`${revision} ${type} ${key} ${entry?.text() ?? ''}`);
      }
    };
    read().then(
      () => signal.aborted || this.onWrong(`the watch of ${name} has ended by itself`),
      (error: unknown) => signal.aborted || this.onWrong(`the watch of ${name} has failed: ${String(error)}`),
    );
  }

  /** Whether all clients have received every event up to a revision. */
  hasTold(revision: number): boolean {
    return this.watches.every(({ lastRevision }) => lastRevision >= revision);
  }

  /** Returns the violations. All clients must have received the same events, once and in order. */
  check(): string | undefined {
    const [first, ...others] = this.watches;
    if (first === undefined) return undefined;
    // A write with an unknown outcome may not have reached all clients yet.
    const end = Math.min(...this.watches.map(({ events }) => events.length));
    for (let at = this.compared; at < end; at += 1) {
      const event = first.events[at];
      if (event === first.events[at - 1]) return `${first.name} was told "${event}" twice`;
      const other = others.find(({ events }) => events[at] !== event);
      if (other !== undefined) return `${first.name} was told "${event}", but ${other.name} "${other.events[at]}"`;
    }
    this.compared = end;
    return undefined;
  }
}

interface Watched {
  readonly name: string;
  readonly events: string[];
  lastRevision: number;
}
