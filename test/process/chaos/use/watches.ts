import { type ClusterClient, RpcError } from '../../../../src/index.js';

/**
 * Copies of the same keys at several clients, kept as the guide describes: a read, and then a watch from the next revision.
 * A watch must end with `KV_COMPACTED` when its history has ended, and at no other time.
 */
export class WatchUse {
  /** The watches that began in each history. */
  private readonly histories: Watched[][] = [[]];
  private clientCount = 0;
  private readonly prefix: string;
  private readonly onWrong: (message: string) => void;

  constructor(prefix: string, onWrong: (message: string) => void) {
    this.prefix = prefix;
    this.onWrong = onWrong;
  }

  /** Whether every client has read the keys of the current history. */
  get areAllCurrent(): boolean {
    return this.current.length === this.clientCount;
  }

  /** Keeps a copy until `signal` is aborted. */
  start(client: ClusterClient, name: string, signal: AbortSignal): void {
    this.clientCount += 1;
    this.follow(client, name, signal).then(
      () => signal.aborted || this.onWrong(`the watch of ${name} has ended by itself`),
      (error: unknown) => signal.aborted || this.onWrong(`the watch of ${name} has failed: ${String(error)}`),
    );
  }

  beginHistory(): void {
    this.histories.push([]);
  }

  /** Whether all clients have received every event up to a revision. */
  hasTold(revision: number): boolean {
    return this.current.every(({ lastRevision }) => lastRevision >= revision);
  }

  /** Whether every copy has exactly these keys and values. */
  areCopiesOf(stored: ReadonlyMap<string, string>): boolean {
    return this.current.every(
      ({ copy }) => copy.size === stored.size && [...stored].every(([key, value]) => copy.get(key) === value),
    );
  }

  /** Returns the violations. Within a history, all clients must have received the same events, once and in order. */
  check(): string | undefined {
    return this.histories.map(compare).find((violation) => violation !== undefined);
  }

  private get current(): Watched[] {
    return this.histories.at(-1) ?? [];
  }

  private async follow(client: ClusterClient, name: string, signal: AbortSignal): Promise<void> {
    for (;;) {
      const { values, revision } = await readKeys(client, this.prefix);
      const watched: Watched = { name, copy: values, readRevision: revision, events: [], lastRevision: revision };
      const history = this.current;
      history.push(watched);
      try {
        return await this.watch(client, watched, signal);
      } catch (error) {
        if (RpcError.from(error).reason !== 'KV_COMPACTED' || history === this.current) throw error;
      }
    }
  }

  private async watch({ metadata }: ClusterClient, watched: Watched, signal: AbortSignal): Promise<void> {
    const { name, copy, events, readRevision } = watched;
    const changes = metadata.watch({ prefix: this.prefix }, { fromRevision: readRevision + 1, signal });
    for await (const { revision, type, key, entry } of changes) {
      // No change of these keys has two events.
      if (revision <= watched.lastRevision) {
        this.onWrong(`${name} was told of revision ${revision} after ${watched.lastRevision}`);
      }
      watched.lastRevision = revision;
      events.push({ revision, text: `${revision} ${type} ${key} ${entry?.text() ?? ''}` });
      if (entry === undefined) copy.delete(key);
      else copy.set(key, entry.text());
    }
  }
}

/** Reads all keys with a prefix at one revision. */
export async function readKeys(
  client: ClusterClient,
  prefix: string,
  atRevision?: number,
): Promise<{ readonly values: Map<string, string>; readonly revision: number }> {
  const values = new Map<string, string>();
  let revision = 0;
  for await (const page of client.metadata.pages({ prefix }, { revision: atRevision, timeoutMs: READ_MS })) {
    for (const entry of page.items) values.set(entry.key, entry.text());
    revision = page.revision;
  }
  return { values, revision };
}

/** Compares each pair of watches in the revisions that both have covered. */
function compare(watches: readonly Watched[]): string | undefined {
  for (const [index, one] of watches.entries()) {
    for (const other of watches.slice(index + 1)) {
      const after = Math.max(one.readRevision, other.readRevision);
      const upTo = Math.min(one.lastRevision, other.lastRevision);
      const [ones = [], others = []] = [one, other].map(({ events }) =>
        events.filter(({ revision }) => revision > after && revision <= upTo).map(({ text }) => text),
      );
      for (let at = 0; at < Math.max(ones.length, others.length); at += 1) {
        if (ones[at] !== others[at]) return `${one.name} was told "${ones[at]}", but ${other.name} "${others[at]}"`;
      }
    }
  }
  return undefined;
}

interface Watched {
  readonly name: string;
  readonly copy: Map<string, string>;
  readonly readRevision: number;
  readonly events: { readonly revision: number; readonly text: string }[];
  lastRevision: number;
}

/** A restored cluster may still be electing its first leader. */
const READ_MS = 60_000;
