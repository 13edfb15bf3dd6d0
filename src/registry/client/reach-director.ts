import { type Clock, deferred, type Logger, type Random, RpcError, type SocketAddress } from '../../base/index.js';
import { type BackoffOptions, type ChannelPool, methodRef } from '../../rpc/index.js';
import { RegistryService } from '../service.js';
import type { DirectorList } from './director-list.js';

/**
 * Asks where directors are: other nodes, in case that all have moved, and the directors in `leaderless`. These answer but know no
 * leader, for example because they are cut off or were removed. Never rejects.
 */
export type AskOthers = (leaderless: readonly SocketAddress[]) => Promise<readonly string[]>;

/** What a node needs to stay connected to a director. */
export interface DirectorAccess {
  /** The directors to begin with. Any of them will do, because it names the others. */
  readonly directors: readonly SocketAddress[];
  /** The channels to the directors. Others may use them too, and their owner closes them. */
  readonly channels: ChannelPool;
  /** Called now and then while none of the known directors gives a good answer. */
  readonly askOthers?: AskOthers | undefined;
  /** Pauses between rounds through the directors while none can be reached. */
  readonly reconnect: BackoffOptions;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

export interface ReachDirectorOptions extends Pick<DirectorAccess, 'channels' | 'clock' | 'askOthers'> {
  readonly directors: DirectorList;
  /** How many attempts in a row have failed. Each gives directors more time to answer. Default 0. */
  readonly failures?: number | undefined;
  /** Ends the search. */
  readonly signal: AbortSignal;
}

/**
 * Returns the address of a director that answers and is in contact with the leader. The channel to it stays open for a
 * while.
 *
 * A director that does not answer costs only a quarter of a second, or less: then the next one is asked too, and the first good
 * answer counts, as among the addresses of a host (Happy Eyeballs, RFC 8305). Asking one after the other would take longer than
 * the lease of a worker when two directors are gone. One that answers and knows no leader is asked again while others are silent.
 *
 * If there is no good answer in the first search of a node, the address that was asked first is returned, and a call to it says
 * what is wrong. In a later one, when the node has lost its director, others are asked for further addresses.
 *
 * @throws RpcError that of the director that was asked first, when a later search fails
 */
export async function reachDirector(options: ReachDirectorOptions): Promise<SocketAddress> {
  const { directors, signal } = options;
  // The only director is not worth a question, unless it was lost: then it may have moved.
  const isLost = directors.current !== undefined && options.askOthers !== undefined;
  const first = directors.next();
  if (directors.size === 1 && !isLost) return first;
  const search = new Search(options, first, isLost);
  const stop = (): void => search.found.resolve(first);
  signal.addEventListener('abort', stop, { once: true });
  try {
    return await search.found.promise;
  } finally {
    signal.removeEventListener('abort', stop);
    search.end();
  }
}

/** One search for a director that answers. */
class Search {
  readonly found = deferred<SocketAddress>();
  private readonly options: ReachDirectorOptions;
  private readonly first: SocketAddress;
  private readonly ended = new AbortController();
  /** Known directors that were not asked yet. */
  private left: number;
  /** Questions without an answer. */
  private waiting = 0;
  /** Whether the node has lost its director. */
  private readonly isLost: boolean;
  private isAskingOthers = false;
  private readonly leaderless: SocketAddress[] = [];
  /** Why the director that was asked first gave no good answer. */
  private error: RpcError | undefined;

  constructor(options: ReachDirectorOptions, first: SocketAddress, isLost: boolean) {
    this.options = options;
    this.first = first;
    this.isLost = isLost;
    this.left = options.directors.size;
    this.ask(first);
  }

  end(): void {
    this.ended.abort();
  }

  private ask(address: SocketAddress): void {
    const { clock } = this.options;
    this.left -= 1;
    this.waiting += 1;
    let isNextDue = true;
    const askNext = (): void => {
      if (isNextDue) this.askNext();
      isNextDue = false;
    };
    const timer = clock.setTimer(this.isLost ? NEXT_MS_WHEN_LOST : NEXT_MS, askNext, { unref: true });
    const failed = (error: RpcError): void => {
      timer.cancel();
      if (address === this.first) this.error = error;
      if (error.reason === 'NO_LEADER') this.leaderless.push(address);
      askNext();
      this.oneEnded();
    };
    this.question(address).catch((error: RpcError) => {
      failed(error);
      this.askAgain(address, AGAIN_MS);
    });
  }

  /** Ends the search when the director gives a good answer. Rejects with an `RpcError` otherwise. */
  private async question(address: SocketAddress): Promise<void> {
    const { channels, failures = 0 } = this.options;
    const timeoutMs = Math.min(Math.max(1, failures) * ANSWER_MS, ANSWER_MS_MAX);
    // Who refuses a connection is asked again soon. The pauses of the channel may be longer than the lease of a worker.
    const call = { priority: 'control', timeoutMs, signal: this.ended.signal, waitForReady: false } as const;
    try {
      await channels.ask({ address, role: 'director', id: undefined }, READY, {}, call);
    } catch (thrown) {
      const error = RpcError.from(thrown);
      // A director of an earlier version does not know the method. It answers all the same.
      if (error.reason !== 'METHOD_UNKNOWN') throw error;
    }
    this.found.resolve(address);
  }

  /**
   * Asks a director again that gave no good answer, while the search waits for others: they may be gone for good, and this one may
   * have found the leader since.
   */
  private askAgain(address: SocketAddress, afterMs: number): void {
    const again = (): void => {
      if (this.ended.signal.aborted) return;
      this.question(address).catch(() => this.askAgain(address, 2 * afterMs));
    };
    if (!this.ended.signal.aborted) this.options.clock.setTimer(afterMs, again, { unref: true });
  }

  private askNext(): void {
    if (this.ended.signal.aborted) return;
    if (this.left > 0) this.ask(this.options.directors.next());
    else if (this.isLost && !this.isAskingOthers) void this.askOthers();
  }

  /** Asks others for the addresses of directors, and asks them again while the search goes on. */
  private async askOthers(): Promise<void> {
    const { clock, directors, askOthers } = this.options;
    this.isAskingOthers = true;
    this.waiting += 1;
    this.left = directors.suggest((await askOthers?.(this.leaderless)) ?? []);
    const goOn = (): void => {
      this.isAskingOthers = false;
      this.askNext();
    };
    if (this.left > 0) goOn();
    else clock.setTimer(OTHERS_MS, goOn, { unref: true });
    this.oneEnded();
  }

  private oneEnded(): void {
    this.waiting -= 1;
    if (this.waiting > 0) return;
    if (this.isLost && this.error !== undefined) this.found.reject(this.error);
    else this.found.resolve(this.first);
  }
}

const READY = methodRef(RegistryService, 'ready');
/** The delay between attempts that RFC 8305 recommends (section 5), and the least. A worker that has lost its director has little time. */
const NEXT_MS = 250;
const NEXT_MS_WHEN_LOST = 100;
/** A director that needs longer is not worth waiting for as long as there are others. */
const ANSWER_MS = 1_000;
const ANSWER_MS_MAX = 5_000;
/** The pause before a director is asked again. It doubles each time. */
const AGAIN_MS = 500;
/** What others know changes while directors move. */
const OTHERS_MS = 500;
