import { RpcError } from '../../base/index.js';
import type { KvCommand } from '../protocol/command.js';

/**
 * The histories of the store that a client has been in. A restore, a recovery or another cluster begins a new one, in which
 * the revisions, leases and sessions of the former ones mean nothing. Whatever holds one of those also holds its {@link History}.
 */
export class Histories {
  current = new History();
  private readonly former: History[] = [];

  /** Ends the current history. Its listeners already see the next one. */
  startNew(): void {
    const ended = this.current;
    this.former.push(ended);
    this.current = new History();
    ended.end();
  }

  /** The history of a revision that the program has passed: a former one if the client has seen the revision only there. */
  of(revision: number): History {
    if (revision === 0 || this.current.hasSeen(revision)) return this.current;
    return this.former.find((history) => history.hasSeen(revision)) ?? this.current;
  }
}

export class History {
  private readonly controller = new AbortController();
  readonly ended: AbortSignal = this.controller.signal;
  private firstRevision = Number.POSITIVE_INFINITY;
  private lastRevision = 0;

  /** Records a revision that a director has reported. */
  see(revision: number): void {
    if (revision < this.firstRevision) this.firstRevision = revision;
    if (revision > this.lastRevision) this.lastRevision = revision;
  }

  hasSeen(revision: number): boolean {
    return revision >= this.firstRevision && revision <= this.lastRevision;
  }

  end(): void {
    this.controller.abort(revisionGone());
  }
}

/** The error of a command that names a lease or revision of a former history; `undefined` if it names none. */
export function errorInNewHistory(command: KvCommand): RpcError | undefined {
  if ('lease' in command && command.lease !== 0)
    return RpcError.of('KV_LEASE_UNKNOWN', `lease ${command.lease} has ended, because ${NEW_HISTORY}`);
  if ('revision' in command && command.revision !== 0) return revisionGone();
  if (command.type !== 'txn') return undefined;
  if (command.compare.some(({ operand }) => typeof operand === 'number' && operand !== 0)) return revisionGone();
  return [...command.thenOps, ...command.elseOps].map(errorInNewHistory).find((error) => error !== undefined);
}

/** The client does not know yet where the new history begins. A watch from revision 1 gets that from a director. */
function revisionGone(): RpcError {
  return RpcError.of('KV_COMPACTED', `${NEW_HISTORY}: read the state again`, { details: { oldestRevision: 1 } });
}

export const NEW_HISTORY = 'the cluster was restored or replaced';
