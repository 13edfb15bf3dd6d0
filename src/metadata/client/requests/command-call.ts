import {
  type AbortSource,
  Attempts,
  type ByteWriter,
  type Clock,
  offAbort,
  onAbort,
  type Random,
  RpcError,
  rejectAtCaller,
  type Timer,
} from '../../../base/index.js';
import type { WritePriority } from '../../../raft/index.js';
import { isShed, withRequiredPermissions } from '../../../rpc/index.js';
import type { MetadataBackend } from '../../backend.js';
import type { KvCommand, KvRequest } from '../../protocol/command.js';
import { encodeRequest, writeRequest } from '../../protocol/command-codec.js';
import type { KvReply } from '../../protocol/reply.js';
import { decodeReply, readPutReply } from '../../protocol/reply-codec.js';
import { requiredPermissions } from '../../protocol/required-permissions.js';
import type { AskedConsistency } from '../../read-policy.js';
import { errorInNewHistory, type Histories, type History, NEW_HISTORY } from '../history.js';
import type { CommandBatcher, SharedPut } from './command-batcher.js';
import { ANSWERS, COMMAND_RETRIES, type ReplyTo } from './command-reply.js';
import type { Admission } from './in-flight-limit.js';
import { type KeyOrder, Ticket } from './key-order.js';
import type { ClientSession, SessionManager } from './session-manager.js';
import type { QueuedWrite, WriteOutcome, WriteQueue } from './write-queue.js';

/** State shared by all calls of one `Metadata`. */
export interface CommandHost {
  readonly backend: MetadataBackend;
  readonly clock: Clock;
  readonly random: Random;
  readonly histories: Histories;
  readonly order: KeyOrder;
  readonly batchers: Readonly<Record<WritePriority, CommandBatcher>>;
  readonly sessions: SessionManager;
  /** Low-priority commands use a separate session, because a session limits its in-flight commands. */
  readonly lowSessions: SessionManager;
  /** The queues of writes with `exactlyOnce: false`. */
  readonly sessionless: Readonly<Record<WritePriority, WriteQueue>>;
  /** The option `rpc.loadShedding`. */
  readonly loadShedding?: boolean | undefined;
  readonly onShed?: (() => void) | undefined;
}

export interface CommandRequest<Command extends KvCommand = KvCommand> {
  readonly command: Command;
  /**
   * Whether the command may be retried after an attempt that got no reply:
   *
   * - `inSession`: yes, because it carries a session stamp, so the store executes it once
   * - `idempotent`: yes, because executing it twice is harmless
   * - `ifNotExecuted`: only while it is certain that no attempt was executed
   */
  readonly retry: 'inSession' | 'idempotent' | 'ifNotExecuted';
  /** The consistency of a range that is read without a log entry; `undefined` for a command that is proposed. */
  readonly consistency: AskedConsistency | undefined;
  readonly priority: WritePriority;
  readonly timeoutMs: number;
  readonly signal: AbortSource | undefined;
  /** The ticket of the call that this write is a step of. Default: the write gets its own. */
  readonly ticket?: Ticket | undefined;
}

/**
 * Runs a command until it gets a reply, times out, or a retry might execute it twice.
 *
 * @throws RpcError the reason of an error reply; `PROPOSAL_UNKNOWN` or `KV_SESSION_EXPIRED` when there is no reply and
 *   the command may have been executed; `PEER_VIOLATION` when the reply does not match the command;
 *   `CANCELLED_BY_CALLER`; otherwise the error of the last attempt
 */
export function runCommand<Command extends KvCommand>(
  host: CommandHost,
  request: CommandRequest<Command>,
): Promise<ReplyTo<Command>>;
/** @param resultOf converts the reply to the result */
export function runCommand<Command extends KvCommand, Result>(
  host: CommandHost,
  request: CommandRequest<Command>,
  resultOf: (reply: ReplyTo<Command>) => Result,
): Promise<Result>;
export function runCommand(
  host: CommandHost,
  request: CommandRequest,
  resultOf?: (reply: ReplyTo<KvCommand>) => unknown,
): Promise<unknown> {
  return new Promise((resolve) => {
    // `CommandCall` has checked that the type of the answer is that of the command.
    const onReply =
      resultOf === undefined ? resolve : (reply: KvReply) => resolve(resultOf(reply as ReplyTo<KvCommand>));
    new CommandCall(host, request, onReply, (error) => resolve(rejectAtCaller(error))).start();
  });
}

let nextPosition = 0;

/** An in-flight command, across all its attempts. */
export class CommandCall implements SharedPut, QueuedWrite {
  ended = false;
  hasSteppedAside = false;
  readonly startedAtMs: number;
  readonly deadlineMs: number;
  readonly sizeBytes: number;
  private readonly position = nextPosition++;
  private readonly host: CommandHost;
  private readonly request: CommandRequest;
  private readonly sessions: SessionManager;
  private readonly onReply: (reply: KvReply) => void;
  private readonly onError: (error: RpcError) => void;
  /** The history that the command's revisions, leases and session belong to. */
  private history: History;
  private admission: Admission | undefined;
  private session: ClientSession | undefined;
  private sequence = 0;
  /** `undefined` for an idempotent command, which has no order. */
  private ticket: Ticket | undefined;
  private mayShare: boolean;
  private wasSent = false;
  private isBackingOff = false;
  /** Created on the first failure. */
  private attempts: Attempts | undefined;
  private lastError: RpcError | undefined;
  private timer: Timer | undefined;
  private onAbort: (() => void) | undefined;

  constructor(
    host: CommandHost,
    request: CommandRequest,
    onReply: (reply: KvReply) => void,
    onError: (error: RpcError) => void,
  ) {
    this.host = host;
    this.request = request;
    this.sessions = request.priority === 'low' ? host.lowSessions : host.sessions;
    this.history = host.histories.of('revision' in request.command ? request.command.revision : 0);
    this.onReply = onReply;
    this.onError = onError;
    this.startedAtMs = host.clock.nowMs();
    this.deadlineMs = this.startedAtMs + request.timeoutMs;
    const { command, retry } = request;
    this.sizeBytes = sizeOf(command);
    const isSmallPut = command.type === 'put' && !command.returnPrevious && this.sizeBytes <= SHARED_BYTES_MAX;
    this.mayShare = isSmallPut && retry === 'inSession';
  }

  get isExempt(): boolean {
    return this.host.loadShedding === false;
  }

  get timeoutMs(): number {
    return this.request.timeoutMs;
  }

  /**
   * A cancelled write must not wait at a director for long, and be executed when an outage ends. Only puts with the same signal
   * can share a call, so those with a short timeout have none.
   */
  get signal(): AbortSource | undefined {
    return this.request.timeoutMs > SHORT_TIMEOUT_MS ? this.request.signal : undefined;
  }

  /** Oldest first, but a retry that holds a slot of the session comes before the writes that may be waiting for that slot. */
  get rank(): number {
    return this.session === undefined ? this.position : Number.MIN_SAFE_INTEGER + this.position;
  }

  get isReady(): boolean {
    return !this.isBackingOff && (!this.needsSession || this.sessions.hasSlot);
  }

  start(): void {
    const { signal, retry } = this.request;
    if (signal?.aborted === true) {
      this.cancel(signal);
      return;
    }
    if (signal !== undefined) {
      this.onAbort = () => this.cancel(signal);
      onAbort(signal, this.onAbort);
    }
    // The queue would take a write that has no time left for a sign of overload.
    if (retry === 'idempotent' || this.deadlineMs <= this.startedAtMs) this.attempt();
    else this.enqueue(this.startedAtMs);
  }

  stepAside(): boolean {
    const { ticket, batcher } = this;
    if (ticket === undefined || ticket.isFirst) return false;
    if (this.mayShare && ticket.isBehind(batcher.batch) && batcher.fits(this)) return false;
    this.hasSteppedAside = true;
    ticket.onChange = () => {
      ticket.onChange = undefined;
      if (this.ended) return;
      this.queue.resume(this);
      if (this.needsSession && !this.ended && !this.sessions.hasSlot) this.sessions.ensureSession();
    };
    return true;
  }

  admitted(admission: Admission): void {
    this.timer?.cancel();
    this.admission = admission;
    if (this.needsSession) {
      const { session: former, sequence } = this;
      this.session = this.sessions.session;
      this.sequence = this.session.allocateSequence();
      former?.finish(sequence); // The keys of its later, unanswered writes wait for that.
    }
    this.attempt();
    const { ticket } = this;
    if (this.ended || !ticket?.isFutile) return;
    // Otherwise each success among concurrent compare-and-swap loops would wait a commit for each of the others.
    this.ticket = new Ticket([]);
    this.host.order.release(ticket);
  }

  rejected(error: RpcError): void {
    this.fail(error.reason === 'CLOSED' ? error : (this.lastError ?? error));
  }

  // Methods of SharedPut

  get sessionId(): number {
    return (this.needsSession ? this.sessions.session : (this.session as ClientSession)).id;
  }

  write(to: ByteWriter): void {
    writeRequest(to, this.toRequest());
  }

  watchDeadline(): void {
    if (this.ended) return;
    this.arm(this.leftMs(), () => this.fail(RpcError.of('DEADLINE', 'the timeout expired', { maybeExecuted: true })));
  }

  resolveFrom(replies: Uint8Array, from: number, to: number): void {
    if (this.ended) return;
    const revision = readPutReply(replies, from, to);
    if (revision < 0) {
      this.resolve(replies.subarray(from, to));
      return;
    }
    this.end('replied');
    this.host.histories.current.see(revision);
    this.onReply({ revision, answer: PUT });
  }

  resolve(bytes: Uint8Array): void {
    if (this.ended) return;
    let reply: KvReply;
    try {
      reply = decodeReply(bytes);
    } catch (error) {
      this.fail(RpcError.from(error).asMaybeExecuted());
      return;
    }
    const { answer } = reply;
    if (answer.type === ANSWERS[this.request.command.type]) {
      this.ticket?.onReply(reply.revision);
      this.end('replied');
      this.host.histories.current.see(reply.revision);
      this.onReply(reply);
    } else if (answer.type !== 'error') {
      const what = `a director answered ${this.request.command.type} with ${answer.type}`;
      this.fail(RpcError.of('PEER_VIOLATION', what, { maybeExecuted: true }));
    } else if (answer.reason === 'KV_SESSION_EXPIRED' && this.session !== undefined) {
      this.onSessionExpired(this.session, answer.message);
    } else this.fail(RpcError.of(answer.reason, answer.message), true);
  }

  reject(cause: RpcError, isOfBatch = false): void {
    if (this.ended) return;
    if (isOfBatch && !cause.maybeExecuted && (cause.reason === 'FORBIDDEN' || cause.reason === 'KV_FULL')) {
      // A director rejects a whole batch for the permission, lease or quota of one put.
      this.mayShare = false;
      this.retryInOrder(undefined, 0);
      return;
    }
    // A director without a leader keeps a read waiting, so its silence is not the fault.
    const needsLeader = (this.request.consistency ?? 'eventual') !== 'eventual';
    const lacksLeader = needsLeader && cause.reason === 'DEADLINE' && this.host.backend.isLeaderless;
    const error = lacksLeader ? RpcError.of('NO_LEADER', 'no leader confirmed the read in time', { cause }) : cause;
    this.lastError = error;
    const { clock, random } = this.host;
    this.attempts ??= new Attempts(COMMAND_RETRIES, this.deadlineMs);
    this.attempts.failed(error);
    const isRetried = this.attempts.retry(error, this.request.retry !== 'ifNotExecuted') === 'yes';
    const pauseMs = isRetried ? this.attempts.pauseMs(error, clock.nowMs(), random.float()) : undefined;
    if (pauseMs === undefined) this.fail(error);
    else if (this.request.retry === 'idempotent') this.arm(pauseMs, () => this.attempt());
    else this.retryInOrder(error, pauseMs);
  }

  private get needsSession(): boolean {
    return this.request.retry === 'inSession' && (this.session === undefined || this.hasHistoryEnded);
  }

  private get hasHistoryEnded(): boolean {
    return this.history !== this.host.histories.current;
  }

  /** Whether an attempt may have been executed. */
  private get uncertain(): boolean {
    return this.attempts?.maybeExecuted === true;
  }

  /** Whether another session could repeat an effect. A lease whose grant was not answered has no keys, and expires. */
  private get isBoundToSession(): boolean {
    return this.uncertain && this.request.command.type !== 'grantLease';
  }

  private get queue(): WriteQueue {
    const { retry, priority } = this.request;
    return retry === 'inSession' ? this.sessions.queueOf(priority) : this.host.sessionless[priority];
  }

  private get batcher(): CommandBatcher {
    return this.host.batchers[this.request.priority];
  }

  private enqueue(nowMs: number): void {
    const { command, retry, priority, ticket } = this.request;
    if (ticket !== undefined) ticket.holders += 1;
    this.ticket = ticket ?? this.host.order.enter(command);
    if (retry === 'inSession') this.sessions.enter(this, priority, nowMs);
    else this.queue.enter(this, nowMs);
    // Without a connection, the first attempt has already failed, and the timer of its retry must stay.
    if (this.admission === undefined && !this.isBackingOff && !this.ended) this.armDeadline();
  }

  private armDeadline(): void {
    this.arm(this.leftMs(), () => this.queue.expire(this));
  }

  /** The write keeps its sequence number, by which the store recognises the retry. */
  private retryInOrder(error: RpcError | undefined, pauseMs: number): void {
    this.isBackingOff = true;
    this.arm(pauseMs, () => {
      this.isBackingOff = false;
      this.armDeadline();
      this.queue.advance();
    });
    this.endAttempt('failed');
    this.queue.retry(this, error);
    this.queue.advance();
    if (this.needsSession) this.sessions.ensureSession();
  }

  private endAttempt(outcome: WriteOutcome): void {
    if (this.admission !== undefined) this.queue.leave(this, this.admission, outcome);
    this.admission = undefined;
  }

  /** Frees what {@link admitted} has taken, for the next writes. */
  private release(outcome: WriteOutcome): void {
    const { session } = this;
    this.session = undefined;
    this.endAttempt(outcome);
    if (session === undefined) this.queue.advance();
    else this.sessions.leave(session, this.sequence);
  }

  private toRequest(): KvRequest {
    return { command: this.request.command, origin: 'user', session: this.session?.stamp(this.sequence) };
  }

  /** An attempt gets all the remaining time. `LeaderRoute` ends it if its director is silent or no longer leads. */
  private attempt(): void {
    const leftMs = this.leftMs();
    if (this.hasHistoryEnded) this.enterNewHistory();
    if (this.ended) return;
    if (leftMs <= 0) {
      this.fail(this.lastError ?? RpcError.of('DEADLINE', 'the timeout expired', { maybeExecuted: false }));
      return;
    }
    try {
      this.send(Math.min(leftMs, ATTEMPT_MS_MAX));
      this.wasSent = true;
    } catch (error) {
      this.fail(RpcError.from(error)); // The command cannot be encoded.
    }
  }

  /** Fails the command if the new history might execute it a second time, or misread its revisions and leases. */
  private enterNewHistory(): void {
    const { retry, command } = this.request;
    this.history = this.host.histories.current;
    const error =
      retry === 'inSession' && this.isBoundToSession
        ? RpcError.of('KV_SESSION_EXPIRED', `the write may have been executed before ${NEW_HISTORY}`)
        : errorInNewHistory(command);
    if (error !== undefined) this.fail(error, retry === 'idempotent');
  }

  /** @throws RpcError `KV_INVALID` */
  private send(timeoutMs: number): void {
    const { batcher, ticket } = this;
    if (this.mayShare) {
      batcher.add(this, timeoutMs);
      ticket?.sentIn(batcher.batch);
      return;
    }
    const { consistency, priority } = this.request;
    const request = encodeRequest(this.toRequest());
    batcher.send(); // The puts that came before are sent first.
    if (consistency === undefined) this.host.backend.execute(request, timeoutMs, this, priority);
    else this.host.backend.range(request, consistency, timeoutMs, this);
  }

  private leftMs(): number {
    return this.deadlineMs - this.host.clock.nowMs();
  }

  private onSessionExpired(session: ClientSession, message: string): void {
    this.sessions.expired(session);
    if (this.isBoundToSession) {
      this.fail(RpcError.of('KV_SESSION_EXPIRED', message));
      return;
    }
    this.armDeadline();
    this.release('failed');
    this.queue.resume(this);
    this.sessions.ensureSession();
  }

  private cancel({ reason: cause }: AbortSource): void {
    const maybeExecuted = this.wasSent && this.request.consistency === undefined;
    this.end('failed');
    this.onError(
      RpcError.of('CANCELLED_BY_CALLER', 'the caller cancelled the metadata call', { cause, maybeExecuted }),
    );
  }

  /** @param isAnswer the error is the store's answer to the command, which also settles earlier attempts */
  private fail(error: RpcError, isAnswer = false): void {
    const isOpen = this.uncertain && !isAnswer && !error.maybeExecuted && this.request.consistency === undefined;
    if (!isOpen && this.request.retry !== 'idempotent' && isShed(error)) this.host.onShed?.();
    if (isAnswer) this.end('replied');
    else
      this.end(TIMEOUTS.has(error.reason) && this.leftMs() <= COMMAND_RETRIES.backoff.baseMs ? 'timedOut' : 'failed');
    this.onError(
      isOpen ? outcomeUnknown(error) : withRequiredPermissions(error, () => requiredPermissions(this.request.command)),
    );
  }

  private arm(delayMs: number, fire: () => void): void {
    this.timer?.cancel();
    this.timer = this.host.clock.setTimer(delayMs, fire);
  }

  private end(outcome: WriteOutcome): void {
    this.ended = true;
    this.timer?.cancel();
    if (this.onAbort !== undefined) offAbort(this.request.signal, this.onAbort);
    const { ticket, session } = this;
    if (ticket === undefined) return;
    // An unanswered write may still be on its way, so the later ones to its keys must make the store reject it.
    const isUnanswered = session !== undefined && outcome !== 'replied';
    if (isUnanswered) session.whenAcknowledged(this.sequence, () => this.host.order.release(ticket));
    this.release(outcome);
    if (!isUnanswered) this.host.order.release(ticket);
  }
}

/** Estimates the size of a command without encoding it. */
function sizeOf(command: KvCommand): number {
  if (command.type === 'put') return STAMP_BYTES + command.key.length + command.value.length;
  if (command.type !== 'txn') return STAMP_BYTES;
  return [...command.thenOps, ...command.elseOps].reduce((sum, op) => sum + sizeOf(op), STAMP_BYTES);
}

/** The last attempt was rejected, but an earlier one may have been executed. */
function outcomeUnknown(error: RpcError): RpcError {
  const message = `the command may have been executed, but no reply arrived in time; the last attempt: ${error.message}`;
  return RpcError.of('PROPOSAL_UNKNOWN', message, { cause: error });
}

/** How a slow store ends an attempt. The command then fails slightly before its deadline if no retry fits. */
const TIMEOUTS: ReadonlySet<RpcError['reason']> = new Set(['DEADLINE', 'PROPOSAL_UNKNOWN', 'PROPOSALS_FULL']);
/** A director needs a finite timeout. */
const ATTEMPT_MS_MAX = 600_000;
/** A cancelled command with at most this timeout is left to time out at its director. */
const SHORT_TIMEOUT_MS = 10_000;
/** A larger put gains nothing from sharing a call. */
const SHARED_BYTES_MAX = 8 * 1024;
/** The answer to a put that returns no previous value. */
const PUT = { type: 'put', previous: undefined } as const;
/** Upper bound for the size of an encoded put, excluding key and value. */
const STAMP_BYTES = 64;
