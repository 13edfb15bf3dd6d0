import { createHash } from 'node:crypto';
import { RpcError, type Timer } from '../base/index.js';
import { chainOf } from '../client/index.js';
import { type CallContext, defineService, type Implementation, implement, methodRef, unary } from '../rpc/index.js';
import type { WorkerHost } from '../worker/index.js';
import { abortReasonOf, type MailboxCall, type Mailboxes, type MailboxOwner } from './mailboxes.js';

/** A turn (the running call of an actor), and the turns that wait for it. */
interface TurnWaiters {
  readonly turnId: string;
  readonly title: string;
  readonly waiters: readonly string[];
}

/**
 * Finds actors that wait for each other, by edge chasing (Chandy, Misra and Haas 1983). A queued call names the turns that
 * wait for it; the worker of each such turn knows who waits for that one, and so on. A search passes only through turns
 * with a lower id than its own, so exactly one actor of a cycle finds it, and rejects one call.
 */
export class DeadlockDetector {
  /** Answers the searches of other workers. */
  readonly service: Implementation;
  private readonly worker: WorkerHost;
  private readonly mailboxes: Mailboxes;
  private timer: Timer | undefined;
  /** The turns that others waited for at the last check. */
  private blocking = new Set<string>();
  private readonly searching = new Set<string>();

  constructor(worker: WorkerHost, type: string, mailboxes: Mailboxes) {
    this.worker = worker;
    this.mailboxes = mailboxes;
    this.service = implement(serviceOf(type), { waiters: (turnIds, context) => this.answer(turnIds, context) });
  }

  /** Call it when a call of another actor has to wait. */
  arm(): void {
    this.timer ??= this.worker.clock.setTimer(CHECK_MS, () => this.check(), { unref: true });
  }

  private check(): void {
    const before = this.blocking;
    this.blocking = new Set();
    this.timer = undefined;
    for (const actor of this.mailboxes.owners()) {
      const { turnId } = actor;
      if (this.nestedCalls(actor).length === 0) continue;
      this.blocking.add(turnId);
      this.arm();
      if (!before.has(turnId) || this.searching.has(turnId)) continue;
      this.searching.add(turnId);
      this.search(actor)
        .catch((err: unknown) => this.worker.logger.debug({ err }, 'the search for a deadlock failed'))
        .finally(() => this.searching.delete(turnId));
    }
  }

  private async search(actor: MailboxOwner): Promise<void> {
    const own = actor.turnId;
    /** For each turn: the actors through which it waits for this one, and the call in this mailbox. */
    const paths = new Map<string, WaitPath>();
    const next: string[] = [];
    const reach = (turnIds: readonly string[], path: WaitPath): void => {
      for (const turnId of turnIds) {
        if (turnId >= own || paths.has(turnId) || paths.size >= TURNS_MAX) continue;
        paths.set(turnId, path);
        next.push(turnId);
      }
    };
    for (const call of this.nestedCalls(actor)) reach(chainOf(call.context), { call, titles: [actor.title] });
    while (next.length > 0) {
      for (const { turnId, title, waiters } of await this.ask(next.splice(0))) {
        const rest = paths.get(turnId);
        if (rest === undefined || actor.turnId !== own) return;
        const path = { call: rest.call, titles: [title, ...rest.titles] };
        if (waiters.includes(own)) return this.breakCycle(actor, path);
        reach(waiters, path);
      }
    }
  }

  private breakCycle(actor: MailboxOwner, { call, titles }: WaitPath): void {
    const cycle = `${actor.title} waits for ${titles.join(', which waits for ')}`;
    const error = RpcError.of('ACTOR_CYCLE', `${call.context.method} was rejected to break a deadlock: ${cycle}`);
    if (this.mailboxes.reject(actor, (each) => (each === call ? error : undefined))) {
      this.worker.logger.warn({ cycle }, 'a call was rejected to break a deadlock of actors');
    }
  }

  /** Workers that do not answer are left out. The next check asks them again. */
  private async ask(turnIds: readonly string[]): Promise<TurnWaiters[]> {
    const byHost = new Map<string, string[]>();
    for (const turnId of turnIds) {
      const host = turnId.slice(0, turnId.lastIndexOf('/'));
      if (byHost.get(host)?.push(turnId) === undefined) byHost.set(host, [turnId]);
    }
    const answers = [...byHost].slice(0, HOSTS_MAX).map(([host, ids]) => {
      const [instance = '', type = ''] = host.split('/');
      return this.worker
        .askWorker(instance, methodRef(serviceOf(type), 'waiters'), ids, ASK_TIMEOUT_MS)
        .catch(() => []);
    });
    return (await Promise.all(answers)).flat() as TurnWaiters[];
  }

  private answer(turnIds: readonly string[], { peer }: CallContext): TurnWaiters[] {
    if (peer.role !== 'worker') throw RpcError.of('FORBIDDEN', 'only workers may ask which actors wait');
    if (!Array.isArray(turnIds) || turnIds.length > TURNS_MAX) {
      throw RpcError.of('INPUT_INVALID', `the input must be a list of at most ${TURNS_MAX} ids`);
    }
    const asked = new Set(turnIds);
    const actors = this.mailboxes.owners().filter(({ turnId }) => asked.has(turnId));
    return actors.map((actor) => ({
      turnId: actor.turnId,
      title: actor.title,
      waiters: [...new Set(this.nestedCalls(actor).flatMap(({ context }) => chainOf(context)))],
    }));
  }

  private nestedCalls(actor: MailboxOwner): MailboxCall[] {
    return this.mailboxes.callsOf(actor).filter((call) => chainOf(call.context).length > 0 && !abortReasonOf(call));
  }
}

interface WaitPath {
  readonly call: MailboxCall;
  readonly titles: readonly string[];
}

/** The name has a digest of the type, because the type itself may use up the length of a method name. */
function serviceOf(type: string) {
  const waiters = { ...unary<readonly string[], TurnWaiters[]>({ idempotent: true }), isServedWhileDraining: true };
  return defineService(`flotilla.actors.t${createHash('sha256').update(type).digest('hex').slice(0, 16)}`, { waiters });
}

/** Short enough to detect a deadlock within a second. */
const CHECK_MS = 200;
const ASK_TIMEOUT_MS = 2_000;
/** Callers can forge the ids in their headers, so the work of a search is bounded. */
const TURNS_MAX = 4_096;
const HOSTS_MAX = 256;
