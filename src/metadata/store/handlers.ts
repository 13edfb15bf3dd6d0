import { type Clock, isRecord, type NodeId, RpcError } from '../../base/index.js';
import { type CommandSettle, priorityFromHeaders, type ReplicatedGroup } from '../../raft/index.js';
import { type CallContext, type Implementation, implement, LEADER_HEADER, PendingAnswer } from '../../rpc/index.js';
import { consistencyUnder } from '../read-policy.js';
import { CONSISTENCIES, type LeaderReply, MetadataService } from '../service.js';
import { CallReader, forClients } from './client-calls.js';
import { ReplyBudget } from './reply-budget.js';
import type { RequestGuard } from './request-guard.js';
import { shortenReply } from './shorten-reply.js';
import { WatchHandlers, type WatchHandlersDependencies } from './watches/watch-handlers.js';
import type { WriteOptions } from './write-windows.js';

export interface MetadataHandlersDependencies extends WatchHandlersDependencies {
  readonly guard: RequestGuard;
  /** `HOST:PORT` where clients reach a director; `undefined` while it is not known. */
  addressOf(director: NodeId): string | undefined;
  /** `HOST:PORT` of all directors. */
  directors(): readonly string[];
}

/** Serves the metadata store of a director; see {@link MetadataService}. */
export function implementMetadata(deps: MetadataHandlersDependencies): Implementation {
  const { store, guard } = deps;
  const watches = new WatchHandlers(deps);
  const nameLeader = (context: CallContext): void => {
    const { isLeading, leader } = store.group.leadership;
    const address = isLeading || leader === undefined ? undefined : deps.addressOf(leader);
    if (address !== undefined) context.setHeader(LEADER_HEADER, address);
  };
  const nameDirectors = (): LeaderReply => {
    const { leader, term } = store.group.leadership;
    const address = leader === undefined ? undefined : deps.addressOf(leader);
    const directors = deps.directors();
    return { ...(address === undefined ? {} : { leader: address }), term, directors, ignoresLateCopies: true };
  };
  return implement(MetadataService, {
    execute: (request, context) => {
      checkBytes(request);
      nameLeader(context);
      const answer = new SingleAnswer();
      store.owners.identify(context.peer, writeOptionsOf(context), answer, (options) =>
        store.submitAdmitted(guard.admit(request, context.peer), new CallReader(context), options, answer),
      );
      return answer;
    },
    executeAll: (requests, context) => {
      checkBytes(requests);
      nameLeader(context);
      const answer = new CommandAnswer();
      store.owners.identify(context.peer, writeOptionsOf(context), answer, (options) =>
        store.submitAdmitted(guard.admitAll(requests, context.peer), new CallReader(context), options, answer),
      );
      return answer;
    },
    range: (input, context) => {
      checkBytes(input);
      const asked = CONSISTENCIES[input[0] ?? -1];
      if (asked === undefined) throw RpcError.of('INPUT_INVALID', 'the first byte is not a valid consistency level');
      const consistency = consistencyUnder(store.readPolicy, asked);
      const request = input.subarray(1);
      guard.admitRead(request, context.peer);
      const reader = new CallReader(context);
      if (consistency !== 'eventual') nameLeader(context);
      else if (ReplyBudget.isKeepingUp(reader)) return store.machine.rangeEncoded(request);
      const options = { consistency, timeoutMs: context.remainingMs() ?? TIMEOUT_MS, reader };
      return store.rangeEncoded(request, options).catch((error: unknown) => {
        throw forClients(RpcError.from(error));
      });
    },
    watch: (start, context) => watches.watch(start, context),
    watchMany: (requests, context) => watches.watchMany(requests, context),
    leader: (request) => leaderReply({ group: store.group, clock: deps.clock, now: nameDirectors }, request),
  });
}

function writeOptionsOf(caller: CallContext): WriteOptions {
  return { timeoutMs: caller.remainingMs() ?? TIMEOUT_MS, priority: priorityFromHeaders(caller.headers), caller };
}

class CommandAnswer extends PendingAnswer<Uint8Array> implements CommandSettle {
  override reject(error: RpcError): void {
    super.reject(forClients(error));
  }
}

class SingleAnswer extends CommandAnswer {
  override resolve(reply: Uint8Array): void {
    super.resolve(shortenReply(reply));
  }
}

/** @throws RpcError `INPUT_INVALID` */
function checkBytes(input: unknown): asserts input is Uint8Array {
  if (!(input instanceof Uint8Array)) throw RpcError.of('INPUT_INVALID', 'the metadata service expects bytes');
}

interface LeaderReplyDependencies {
  readonly group: Pick<ReplicatedGroup, 'onLeadership'>;
  readonly clock: Clock;
  /** Builds the reply from this director's current view. */
  readonly now: () => LeaderReply;
}

/**
 * Answers a leader query. A client whose leader is unresponsive passes it as `former`, along with how long to wait for
 * a new one. This long poll lets the client learn of the next leader immediately, with few requests.
 */
export function leaderReply(deps: LeaderReplyDependencies, request: unknown): LeaderReply | Promise<LeaderReply> {
  const { group, clock, now } = deps;
  const { waitMs, former } = isRecord(request) ? request : {};
  const hasLeaderChanged = (): boolean => {
    const { leader } = now();
    return leader !== undefined && leader !== former;
  };
  if (typeof waitMs !== 'number' || !(waitMs > 0) || hasLeaderChanged()) return now();
  return new Promise((resolve) => {
    const answer = (): void => {
      stopListening();
      timer.cancel();
      resolve(now());
    };
    const timer = clock.setTimer(Math.min(waitMs, WAIT_MS_MAX), answer, { unref: true });
    const stopListening = group.onLeadership(() => {
      if (hasLeaderChanged()) answer();
    });
  });
}

const TIMEOUT_MS = 10_000;

const WAIT_MS_MAX = 1_000;
