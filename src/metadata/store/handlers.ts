import { type Clock, linkSignals, type NodeId, RpcError } from '../../base/index.js';
import { type CommandSettle, priorityIn } from '../../raft/index.js';
import { type CallContext, type Implementation, implement, PendingAnswer } from '../../rpc/index.js';
import { rangeRight } from '../protocol/required-rights.js';
import { encodeWatchMessage, type WatchMessage } from '../protocol/watch-codec.js';
import type { WatchEvent } from '../protocol/watch-event.js';
import { consistencyUnder } from '../read-policy.js';
import { CONSISTENCIES, LEADER_HEADER, type LeaderReply, MetadataService, type WatchStart } from '../service.js';
import { leaderReply } from './leader-reply.js';
import type { MetadataStore } from './metadata-store.js';
import { type ReplyReader, ReplyRoom } from './reply-room.js';
import type { RequestGuard } from './request-guard.js';
import { WatchPulse } from './watches/watch-pulse.js';
import { watchStream } from './watches/watch-stream.js';

export interface MetadataHandlersDependencies {
  readonly store: MetadataStore;
  readonly guard: RequestGuard;
  readonly clock: Clock;
  /** `HOST:PORT` where clients reach a director; `undefined` while it is not known. */
  addressOf(director: NodeId): string | undefined;
  /** `HOST:PORT` of all directors. */
  directors(): readonly string[];
  /** Aborted when the director begins to drain. That ends the watches, which clients continue at another director. */
  readonly ending: AbortSignal;
  /**
   * The longest time in which the client of a watch hears nothing from this director, in milliseconds. Default 1,000.
   * Clients give up according to `silenceLimitMs`.
   */
  readonly heartbeatMs?: number | undefined;
}

/** Serves the metadata store of a director; see {@link MetadataService}. */
export function implementMetadata(deps: MetadataHandlersDependencies): Implementation {
  const { store, guard } = deps;
  const pulse = new WatchPulse(deps.clock, (deps.heartbeatMs ?? HEARTBEAT_MS) / 2);
  const nameLeader = (context: CallContext): void => {
    const { isLeading, leader } = store.group.leadership;
    const address = isLeading || leader === undefined ? undefined : deps.addressOf(leader);
    if (address !== undefined) context.setHeader(LEADER_HEADER, address);
  };
  const nameDirectors = (): LeaderReply => {
    const { leader, term } = store.group.leadership;
    const address = leader === undefined ? undefined : deps.addressOf(leader);
    return { ...(address === undefined ? {} : { leader: address }), term, directors: deps.directors() };
  };
  return implement(MetadataService, {
    execute: (request, context) => {
      checkBytes(request);
      nameLeader(context);
      const options = { timeoutMs: context.remainingMs() ?? TIMEOUT_MS, priority: priorityIn(context.headers) };
      const answer = new CommandAnswer();
      store.submitAdmitted(guard.admit(request, context.peer), new CallReader(context), options, answer);
      return answer;
    },
    executeAll: (requests, context) => {
      checkBytes(requests);
      const check = guard.admitAll(requests, context.peer);
      nameLeader(context);
      const options = { timeoutMs: context.remainingMs() ?? TIMEOUT_MS, priority: priorityIn(context.headers) };
      const answer = new CommandAnswer();
      if (check === undefined) store.submitAllEncoded(requests, options, answer);
      else {
        store.checkLatest(check, new CallReader(context), options.timeoutMs).then(
          (timeoutMs) => store.submitAllEncoded(requests, { ...options, timeoutMs }, answer),
          (error: unknown) => answer.reject(RpcError.from(error)),
        );
      }
      return answer;
    },
    range: (input, context) => {
      checkBytes(input);
      const asked = CONSISTENCIES[input[0] ?? -1];
      if (asked === undefined) throw RpcError.of('INPUT_INVALID', 'the first byte is not the number of a consistency');
      const consistency = consistencyUnder(store.readPolicy, asked);
      const request = input.subarray(1);
      guard.admitRead(request, context.peer);
      const reader = new CallReader(context);
      if (consistency !== 'eventual') nameLeader(context);
      else if (ReplyRoom.isTaken(reader)) return store.machine.rangeEncoded(request);
      const options = { consistency, timeoutMs: context.remainingMs() ?? TIMEOUT_MS, reader };
      return store.rangeEncoded(request, options).catch((error: unknown) => {
        throw forClients(RpcError.from(error));
      });
    },
    watch: (start, context) => watchBytes(deps, pulse, start, context),
    leader: (request) => leaderReply({ group: store.group, clock: deps.clock, now: nameDirectors }, request),
  });
}

async function* watchBytes(
  deps: MetadataHandlersDependencies,
  pulse: WatchPulse,
  start: WatchStart,
  context: CallContext,
): AsyncGenerator<Uint8Array, void, undefined> {
  const { store, ending, heartbeatMs = HEARTBEAT_MS } = deps;
  const { from, to, fromRevision, withPrevious } = start;
  const request = { range: { from, to }, fromRevision, withPrevious };
  const { signal, unlink } = linkSignals(context.signal, ending);
  const right = rangeRight('watch', request.range);
  const sendsHeartbeats = !context.heartbeat(heartbeatMs);
  const checkRight = (): void => context.peer.demand(right);
  const reader = new CallReader(context);
  const timing = { pulse, signal, heartbeatMs, sendsHeartbeats, user: context.peer.fingerprint };
  try {
    checkRight();
    for await (const message of watchStream({
      ...timing,
      store,
      request,
      origin: 'user',
      checkRight,
      receiver: reader,
    })) {
      const bytes = roomFor(message);
      // Hundreds of watches of one client may have the same long value to send.
      if (bytes > LONG_BYTES) await store.replies.within(reader, bytes, signal);
      // When their client is gone, all of them stop waiting at once.
      if (signal.aborted) return;
      yield* encodeWatchMessage(message, MESSAGE_BYTES);
      // The loop refers to this message until the next one, and hundreds of watches may wait for that.
      if (message.type === 'events') (message.events as WatchEvent[]).length = 0;
    }
  } catch (error) {
    throw forClients(RpcError.from(error));
  } finally {
    unlink();
  }
}

/** The room that a message needs. Many events had theirs when they were read, and would take much memory while they waited again. */
function roomFor(message: WatchMessage): number {
  if (message.type !== 'events' || message.events.length > MANY_EVENTS) return 0;
  return message.events.reduce((sum, { key, item, previous }) => {
    return sum + key.length + (item?.value.length ?? 0) + (previous?.value.length ?? 0);
  }, 0);
}

class CallReader implements ReplyReader {
  private readonly context: CallContext;

  constructor(context: CallContext) {
    this.context = context;
  }

  get user(): string {
    return this.context.peer.fingerprint;
  }

  get unsentBytes(): number {
    return this.context.unsentBytes;
  }
}

class CommandAnswer extends PendingAnswer<Uint8Array> implements CommandSettle {
  override reject(error: RpcError): void {
    super.reject(forClients(error));
  }
}

/** Only this director is closing. So clients get an error after which they try another one, instead of `CLOSED`. */
function forClients(error: RpcError): RpcError {
  if (error.reason !== 'CLOSED') return error;
  const reason = error.maybeExecuted ? 'PROPOSAL_UNKNOWN' : 'NO_LEADER';
  return RpcError.of(reason, 'this director is closing; ask another one', { cause: error });
}

/** @throws RpcError `INPUT_INVALID` */
function checkBytes(input: unknown): asserts input is Uint8Array {
  if (!(input instanceof Uint8Array)) throw RpcError.of('INPUT_INVALID', 'the metadata service expects bytes');
}

const TIMEOUT_MS = 10_000;
const HEARTBEAT_MS = 1_000;
const MANY_EVENTS = 256;
const LONG_BYTES = 64 * 1024;
/**
 * A message ends with the event that reaches this size. Even if that is the longest event (a value, the previous one
 * and their key), the message stays below the default limit.
 */
const MESSAGE_BYTES = 1024 * 1024;
