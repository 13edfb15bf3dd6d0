import type { ClientConnection } from '../connection.js';
import type { ReplyFetch } from './reply-fetch.js';

/** The replies that a channel fetches over its bulk connection, and those that wait for the connection or for their turn. */
export class ReplyFetches {
  /** The bulk connection that was last chosen. */
  carrier: ClientConnection | undefined;
  private readonly bulkConnection: (main: ClientConnection) => ClientConnection | undefined;
  private readonly waiting = new Set<ReplyFetch>();
  private readonly running = new Set<ReplyFetch>();
  private isProceeding = false;

  /** @param bulkConnection returns `main` when there is none, and `undefined` while that is not known */
  constructor(bulkConnection: (main: ClientConnection) => ClientConnection | undefined) {
    this.bulkConnection = bulkConnection;
  }

  add(fetch: ReplyFetch): void {
    this.waiting.add(fetch);
    this.proceed();
  }

  onEnd(fetch: ReplyFetch): void {
    this.waiting.delete(fetch);
    if (this.running.delete(fetch)) this.proceed();
  }

  /** Starts the fetches that can start. Call it when the bulk connection has opened or failed. */
  proceed(): void {
    // A fetch that fails at once comes back here.
    if (this.isProceeding) return;
    this.isProceeding = true;
    for (const fetch of this.waiting) {
      if (this.running.size >= RUNNING_MAX || !this.tryToStart(fetch)) break;
    }
    this.isProceeding = false;
  }

  /** Returns false when the fetch has to go on waiting. */
  private tryToStart(fetch: ReplyFetch): boolean {
    const { main } = fetch;
    const carrier = main.state === 'closed' ? main : this.bulkConnection(main);
    if (carrier === undefined) return false;
    if (carrier === main || carrier.state === 'closed') {
      fetch.fail();
      return true;
    }
    this.carrier = carrier;
    if (carrier.state === 'open') {
      this.waiting.delete(fetch);
      this.running.add(fetch);
      fetch.start(carrier);
      return true;
    }
    // Only the first replies wait for a port that does not answer.
    if (main.options.clock.nowMs() - carrier.heardMs < fetch.patienceMs) return false;
    fetch.fail();
    return true;
  }
}

/** The bulk connection has some streams beyond those for calls. More fetches than this would take streams from calls. */
const RUNNING_MAX = 16;
