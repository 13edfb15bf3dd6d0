import { AccessControl, AccessFollower } from '../../../src/access/index.js';
import { RpcError } from '../../../src/base/index.js';
import { CallLoop } from '../../../src/client/calls/call-loop.js';
import { WorkerSet } from '../../../src/client/workers/worker-set.js';
import { HttpExchange } from '../../../src/http/exchange.js';
import { hasStreamInput, MessageSource, Upload } from '../../../src/rpc/index.js';
import { MessageQueue } from '../../../src/rpc/messages/queue.js';
import { ConnectionCalls } from '../../../src/rpc/server/connection-calls.js';
import { FailureLog } from '../../../src/rpc/server/failure-log.js';
import { ClientHandshake } from '../../../src/transport/memory/handshake.js';
import { PeerRules } from '../../../src/worker/peer-rules.js';
import { Worker } from '../../../src/worker/worker.js';
import { type Mutant, replace, replaceGetter } from '../mutation.js';
import type { Episode } from './episodes.js';
import { headingOf } from './simulate.js';

export interface ProgramMutant extends Mutant {
  /** The episodes that expose it. Leaving the others out makes the search for a seed short. */
  readonly kinds: readonly Episode['kind'][];
}

export const MUTANTS: readonly ProgramMutant[] = [
  {
    name: 'takes the error of a nested call for a rejection of the outer one',
    breaks: violationOf('at most once'),
    kinds: ['deploy'],
    install: () =>
      replace(RpcError.prototype, 'asMaybeExecuted', function unchanged(this: RpcError) {
        return this;
      }),
  },
  {
    name: 'closes a draining worker before its calls have ended',
    breaks: violationOf('an orderly drain fails no call'),
    kinds: ['deploy'],
    install: () => replace(Worker.prototype, 'finishCalls', async () => false),
  },
  {
    name: 'fails an upload that has met a draining worker',
    breaks: violationOf('an orderly drain fails no call'),
    kinds: ['deploy', 'deploy'],
    install: () =>
      replaceGetter(Upload.prototype, 'isReplayable', function isUnread(this: Upload) {
        return !Reflect.get(this, 'isRead');
      }),
  },
  {
    name: 'leaves the input of a failed attempt open',
    breaks: violationOf('a call closes each input that it opens'),
    kinds: ['deploy'],
    install: () => replace(MessageSource.prototype, 'release', async () => undefined),
  },
  {
    name: 'does not reopen an upload that has lost its worker',
    breaks: violationOf('an idempotent call outlives its first connection'),
    kinds: ['death', 'death'],
    install: () => {
      const { onFailure } = CallLoop.prototype;
      return replace(
        CallLoop.prototype,
        'onFailure',
        function giveUp(this: CallLoop, ...[error, worker, isReusable, isRecorded]: Parameters<typeof onFailure>) {
          const isSpent = hasStreamInput(this.method.definition.kind) && error.maybeExecuted;
          onFailure.call(this, error, worker, isReusable && !isSpent, isRecorded);
        },
      );
    },
  },
  {
    name: 'sends calls into quiet connections without a ping',
    breaks: violationOf('no call is sent into a dead connection'),
    kinds: ['death', 'death'],
    install: () => replace(WorkerSet.prototype, 'isQuiet', () => false),
  },
  {
    name: 'lets a new client call before it has the deny list',
    breaks: violationOf('no input reaches a denied worker'),
    kinds: ['denial'],
    install: () => {
      const restores = ['onDenied', 'onDirectorFound'].map((name) => replace(AccessFollower.prototype, name, () => {}));
      return together(restores);
    },
  },
  {
    name: 'sends 0-RTT data without checking the certificate of the session',
    breaks: violationOf('no input reaches a denied worker'),
    kinds: ['denial'],
    install: () => {
      const { start } = ClientHandshake.prototype;
      return replace(
        ClientHandshake.prototype,
        'start',
        function trust(this: ClientHandshake, ...values: Parameters<typeof start>) {
          const restore = replace(ClientHandshake.prototype, 'reasonToRejectServer', () => undefined);
          start.apply(this, values);
          restore();
        },
      );
    },
  },
  {
    name: 'authorises a call only when it arrives',
    breaks: violationOf('no handler starts for a revoked caller'),
    kinds: ['revocation', 'revocation'],
    install: () => {
      const { prototype } = ConnectionCalls;
      const { accessError, requireAccess } = prototype;
      const restores = [
        replace(prototype, 'accessError', () => undefined),
        replace(prototype, 'requireAccess', function onArrival(this: ConnectionCalls, served: never) {
          requireAccess.call(Object.assign(Object.create(this), { accessError }), served);
        }),
      ];
      return together(restores);
    },
  },
  {
    name: 'lets a worker keep its stale rules',
    breaks: violationOf('no handler starts for a revoked caller'),
    kinds: ['revocation'],
    install: () => replace(AccessControl.prototype, 'setExpired', () => undefined),
  },
  {
    name: 'lets a worker ignore the newer rules of its peers',
    breaks: violationOf('no handler starts for a revoked caller'),
    kinds: ['isolation'],
    install: () => replace(PeerRules.prototype, 'onLost', () => undefined),
  },
  {
    name: 'ends a failed stream as if it were complete',
    breaks: violationOf('a successful call is complete'),
    kinds: ['deploy'],
    install: () => {
      const { finish } = MessageQueue.prototype;
      return replace(MessageQueue.prototype, 'finish', function succeed(this: MessageQueue, error?: RpcError) {
        finish.call(this, error?.reason === 'APPLICATION' ? undefined : error);
      });
    },
  },
  {
    name: 'shows HTTP clients every error that a handler passes on',
    breaks: violationOf('no gateway reply contains an internal error'),
    kinds: ['deploy'],
    install: () => {
      // Only the worker's log gets the text, so the gateway takes it from there.
      const causes = new Map<string | undefined, string>();
      const { write } = FailureLog.prototype;
      const { failure } = HttpExchange.prototype;
      const restorers = [
        replace(FailureLog.prototype, 'write', function keep(this: FailureLog, ...entry: Parameters<typeof write>) {
          const logged = write.apply(this, entry);
          causes.set(logged.failureId, String(entry[1]));
          return logged;
        }),
        replace(HttpExchange.prototype, 'failure', function show(this: HttpExchange, thrown: RpcError) {
          const cause = thrown.reason === 'APPLICATION' ? causes.get(thrown.failureId) : undefined;
          return cause === undefined ? failure.call(this, thrown) : thrown.copy({}, cause);
        }),
      ];
      return () => {
        for (const restore of restorers) restore();
      };
    },
  },
];

function violationOf(invariant: string): RegExp {
  return new RegExp(headingOf(invariant));
}

function together(restores: readonly (() => void)[]): () => void {
  return () => {
    for (const restore of restores) restore();
  };
}
