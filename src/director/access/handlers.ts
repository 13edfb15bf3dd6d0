import {
  ACCESS_HEARTBEAT_MS,
  type AccessControl,
  AccessService,
  type AccessState,
  ADMINISTER,
  checkRule,
  ETCD_USERS,
  isEtcdWho,
} from '../../access/index.js';
import { type Clock, linkSignals, offAbort, onAbort, RpcError, waitAtMost } from '../../base/index.js';
import { allFingerprints, isListed } from '../../certs/index.js';
import { type LeaderContact, WatchRounds } from '../../registry/index.js';
import { type CallContext, CallingPeer, type Implementation, implement } from '../../rpc/index.js';
import type { AccessRecords } from './records.js';
import { CHECK_TIMEOUT_MS, Revocations, type RevocationsDependencies } from './revocations.js';

export interface AccessHandlersDependencies extends RevocationsDependencies {
  readonly records: AccessRecords;
  readonly contact: Pick<LeaderContact, 'lost' | 'onLost'>;
  readonly clock: Clock;
  /** Aborted when the director stops serving. */
  readonly ending: AbortSignal;
}

/** Serves `flotilla.access`. */
export function implementAccess(deps: AccessHandlersDependencies): Implementation {
  const { records } = deps;
  const revocations = new Revocations(deps);
  const rounds = new WatchRounds(deps.clock);
  records.control.onChange(rounds.notify);
  deps.contact.onLost(rounds.notify);
  return implement(AccessService, {
    watch: (_request, context) => watchAccess(deps, rounds, context),
    rules: (_request, { peer }) => {
      records.demandAdministrator(peer);
      return { rules: records.control.state?.rules ?? [] };
    },
    setRule: async ({ who, rights }, { peer }) => {
      records.demandAdministrator(peer);
      if (rights !== undefined && isEtcdWho(who) && records.etcdAccounts.isEnabled) {
        const message = `while etcd authentication is enabled, roles control the permissions of ${who}; use \`etcdctl role\` and \`etcdctl user\``;
        throw RpcError.of('INPUT_INVALID', message);
      }
      // A stored rule can always be removed, even if it is invalid.
      if (rights !== undefined || !records.control.state?.rules.some((rule) => rule.who === who))
        checkRule({ who, rights: rights ?? [] });
      if (!records.rulesWith(who, rights).may(peer, ADMINISTER)) {
        const message = `with this rule ${peer.id} could no longer administer the cluster; use another certificate for it`;
        throw RpcError.of('INPUT_INVALID', message);
      }
      await records.setRule(who, rights);
      return {};
    },
    denied: (_request, { peer }) => {
      records.demandAdministrator(peer);
      return { certificates: records.deniedCertificates };
    },
    deny: async (request, context) => {
      const { peer } = context;
      records.demandAdministrator(peer);
      const certificate = revocations.entryFor(request);
      const revoked = new Set(allFingerprints(certificate));
      if (isListed(CallingPeer.identityOf(peer), revoked)) {
        const remedy = 'deny it as another administrator, or with a new key and certificate for this one';
        throw RpcError.of('INPUT_INVALID', `this request was made with that certificate or its key; ${remedy}`);
      }
      await deps.guardDenial(revoked, context.remainingMs() ?? CHECK_TIMEOUT_MS, async () => {
        context.signal.throwIfAborted();
        await records.deny(certificate);
      });
      // A denied node knows a ticket key, with which it could resume a session under any certificate that it has ever seen.
      await deps.ticketKeys.rotate();
      return {};
    },
    readmit: async (certificate, { peer }) => {
      records.demandAdministrator(peer);
      await revocations.readmit(certificate);
      return {};
    },
    limits: (_request, { peer }) => {
      records.demandAdministrator(peer);
      return { limits: records.limits.all };
    },
    setLimit: async ({ prefix, bytesMax, keysMax }, { peer }) => {
      records.demandAdministrator(peer);
      const isRemoved = bytesMax === undefined && keysMax === undefined;
      await records.limits.set(prefix, isRemoved ? undefined : { bytesMax, keysMax });
      return {};
    },
  });
}

/** Yields the state on every change, and heartbeats unless the connection provides them. */
async function* watchAccess(
  { records, contact, clock, ending }: AccessHandlersDependencies,
  rounds: WatchRounds,
  context: CallContext,
): AsyncGenerator<Partial<AccessState>, void, undefined> {
  const { control } = records;
  const { signal, unlink } = linkSignals(context.signal, ending);
  const sendsHeartbeats = !context.heartbeat(CONNECTION_HEARTBEAT_MS);
  const timeoutMs = sendsHeartbeats ? ACCESS_HEARTBEAT_MS : undefined;
  let sent = -1;
  try {
    requireLeader(contact);
    // The node may have learned of a revocation from another director, which a lagging replica must not undo.
    const synced = records.sync();
    // A starting node would reconnect if its request got no response.
    if (!(await waitAtMost(clock, ACCESS_HEARTBEAT_MS / 2, synced))) yield {};
    await synced;
    while (!signal.aborted) {
      requireLeader(contact);
      const { version } = control;
      if (version !== sent) yield stateFor(control, context);
      else if (sendsHeartbeats) yield {};
      sent = version;
      if (control.version === version && !contact.lost) await changeOf(rounds, clock, timeoutMs, signal);
    }
  } finally {
    unlink();
  }
}

/** A director without a leader may have stale rules. @throws RpcError `NO_LEADER` */
function requireLeader({ lost }: Pick<LeaderContact, 'lost'>): void {
  if (lost) throw RpcError.of('NO_LEADER', 'this director has lost contact with the leader');
}

/** Clients need the deny list to distrust workers, but not the permissions of others. etcd users never call workers. */
function stateFor({ state }: AccessControl, { peer }: CallContext): Partial<AccessState> {
  const { rules = [], denied = [], digest } = state ?? {};
  if (peer.role === 'client') return { rules: [], denied };
  return { rules: rules.filter(({ who }) => !who.startsWith(ETCD_USERS)), denied, digest };
}

/** Resolves after the next change, after `timeoutMs`, or when `signal` is aborted. */
function changeOf(
  rounds: WatchRounds,
  clock: Clock,
  timeoutMs: number | undefined,
  signal: AbortSignal,
): Promise<void> {
  if (signal.aborted) return Promise.resolve();
  return new Promise((resolve) => {
    const finish = (): void => {
      timer?.cancel();
      rounds.delete(finish);
      offAbort(signal, finish);
      resolve();
    };
    const timer = timeoutMs === undefined ? undefined : clock.setTimer(timeoutMs, finish, { unref: true });
    rounds.add(finish);
    onAbort(signal, finish);
  });
}

/** Longer than the default interval of lease renewals, so that their replies make a worker's heartbeats unnecessary. */
const CONNECTION_HEARTBEAT_MS = 2 * ACCESS_HEARTBEAT_MS;
