import {
  type AccessControl,
  type AccessRule,
  AccessRules,
  ADMINISTER,
  CLIENT_PERMISSIONS,
  type DeniedCertificate,
  decodeEtcdAccount,
  ETCD_ACCOUNT_KEYS,
  type EtcdAccountRecord,
  type EtcdAccounts,
  etcdAccountsOf,
  installedRules,
  OPERATOR,
  withEtcdAccounts,
} from '../../access/index.js';
import { type Clock, type Logger, RpcError } from '../../base/index.js';
import {
  jsonPut,
  KeyLimits,
  type KeyValue,
  type MetadataStore,
  RESERVED_PREFIX,
  readJson,
  WatchedRecords,
  writeRecord,
} from '../../metadata/index.js';
import type { DirectorDirectory } from '../../registry/index.js';
import type { CallPeer } from '../../rpc/index.js';
import type { DirectorStorage } from '../storage.js';

export interface AccessRecordsDependencies {
  readonly metadata: Pick<MetadataStore, 'execute' | 'group' | 'machine' | 'watch'>;
  readonly directory: Pick<DirectorDirectory, 'list'>;
  readonly storage: Pick<DirectorStorage, 'initialState'>;
  /** Authorises this director's connections. It receives the rules and the deny list after each change. */
  readonly control: AccessControl;
  /** Ids of the clients that administer the cluster unless a rule overrides them. `undefined` for the default. */
  readonly operators: readonly string[] | undefined;
  readonly workersMayCall?: boolean | undefined;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * The access rules, the deny list, etcd's users and roles, and the key quotas in the replicated metadata, each under
 * its own key.
 */
export class AccessRecords {
  readonly control: AccessControl;
  readonly limits: KeyLimits;
  private readonly deps: AccessRecordsDependencies;
  private readonly installed: readonly AccessRule[];
  private readonly rules: WatchedRecords<AccessRule>;
  private readonly denied: WatchedRecords<DeniedCertificate>;
  private readonly etcd: WatchedRecords<EtcdAccountRecord>;
  private accounts: EtcdAccounts;
  private isInUse = false;
  private inheriting: Promise<void> | undefined;
  private hasInherited = false;
  private isOpenToAll = false;

  constructor(deps: AccessRecordsDependencies) {
    const { metadata, control, operators, clock } = deps;
    this.limits = new KeyLimits(metadata, clock);
    this.deps = deps;
    this.control = control;
    this.installed = installedRules(operators, deps.workersMayCall);
    this.rules = new WatchedRecords(metadata, RULES_PREFIX, decodeRule, () => this.apply());
    this.denied = new WatchedRecords(metadata, DENIED_PREFIX, decodeDenied, () => this.apply());
    this.etcd = new WatchedRecords(metadata, ETCD_ACCOUNT_KEYS.from, decodeAccount, () => {
      this.accounts = etcdAccountsOf(this.etcd.records.values());
      this.apply();
    });
    this.accounts = etcdAccountsOf(this.etcd.records.values());
  }

  /** The users and roles of etcd's Auth service, as this director knows them. */
  get etcdAccounts(): EtcdAccounts {
    return this.accounts;
  }

  /** Starts enforcing the rules. Call it once this director's replica is up to date. */
  use(): void {
    this.isInUse = true;
    this.apply();
  }

  /** Resolves when the rules include every change that was committed before. @throws RpcError as `ReplicatedGroup.readBarrier` */
  async sync(): Promise<void> {
    await this.deps.metadata.group.readBarrier('linearizable');
  }

  /**
   * Lets the administrators of a cluster at command level 1 keep their permissions. Idempotent. Call it before this director
   * publishes its record, which may overwrite the last record with that level and lets the feature level rise.
   *
   * @throws RpcError as `MetadataStore.execute` and `ReplicatedGroup.readBarrier`
   */
  async inherit(): Promise<void> {
    if (!this.mayStillInherit) return;
    this.inheriting ??= this.storeInheritedRule().finally(() => {
      this.inheriting = undefined;
    });
    await this.inheriting;
    this.hasInherited = true;
  }

  /** @throws RpcError `FORBIDDEN` unless the peer administers the cluster; `NO_LEADER` while that is not known yet */
  demandAdministrator(peer: CallPeer): void {
    if (peer.may(ADMINISTER)) return;
    if (peer.role === 'client' && this.mayStillInherit) {
      throw RpcError.of('NO_LEADER', 'the director is starting: it needs a leader to know the access rules');
    }
    const [operator = OPERATOR] = this.deps.operators ?? [];
    const remedy = `use the operator certificate (${operator}.crt), or see \`flotilla access show\``;
    const message = `${peer.role} ${peer.id} has no right "${ADMINISTER}"; ${remedy}`;
    throw RpcError.of('FORBIDDEN', message, { details: { right: ADMINISTER } });
  }

  /** The rules that would apply if the rule for `who` were replaced, or removed without `rights`. */
  rulesWith(who: string, rights: readonly string[] | undefined): AccessRules {
    const others = [...this.rules.records.values()].filter((rule) => rule.who !== who);
    return new AccessRules([...this.installed, ...others, ...(rights === undefined ? [] : [{ who, rights }])]);
  }

  get deniedCertificates(): readonly DeniedCertificate[] {
    return [...this.denied.records.values()];
  }

  /** @throws RpcError as `MetadataStore.execute` */
  async setRule(who: string, rights: readonly string[] | undefined): Promise<void> {
    await writeRecord(this.deps.metadata, RULES_PREFIX + who, rights);
  }

  /** @throws RpcError as `MetadataStore.execute` */
  async deny({ fingerprint, note }: DeniedCertificate): Promise<void> {
    await writeRecord(this.deps.metadata, DENIED_PREFIX + fingerprint, { note });
  }

  /** @throws RpcError as `MetadataStore.execute` */
  async readmit(fingerprint: string): Promise<void> {
    await writeRecord(this.deps.metadata, DENIED_PREFIX + fingerprint, undefined);
  }

  close(): void {
    this.rules.close();
    this.denied.close();
    this.etcd.close();
    this.limits.close();
  }

  /**
   * Stores {@link INHERITED_RULE} if the data was written without access rules: a director's record has command level 1,
   * or the cluster was bootstrapped from a backup without `release`. This happens once per cluster, so a rule that was
   * removed stays removed, and it never replaces a rule. The transaction uses only commands of level 1, because the
   * cluster is still at that level.
   */
  private async storeInheritedRule(): Promise<void> {
    const { metadata, directory, storage } = this.deps;
    const key = RULES_PREFIX + INHERITED_RULE.who;
    await metadata.group.readBarrier('linearizable');
    // Either all directors have enforced access rules, or an operator has started using them.
    if (metadata.machine.level > 1 || this.rules.records.size > 0) return;
    if (!directory.list().some(({ commandLevel }) => commandLevel === 1)) {
      const backup = await storage.initialState();
      if (backup === undefined || backup.release !== undefined) return;
    }
    const done = jsonPut(INHERITED_KEY, true);
    await metadata.execute({
      type: 'txn',
      compare: [INHERITED_KEY, key].map((absent) => ({ target: 'version', key: absent, operator: '=', operand: 0 })),
      thenOps: [jsonPut(key, INHERITED_RULE.rights), done],
      elseOps: [done],
    });
    await metadata.group.readBarrier('linearizable');
  }

  /** With `operators`, command level 1 has the same administrators as the installed rules. */
  private get mayStillInherit(): boolean {
    return !this.hasInherited && this.deps.operators === undefined && this.deps.metadata.machine.level === 1;
  }

  private apply(): void {
    if (!this.isInUse) return;
    const rules = new AccessRules([...this.installed, ...this.rules.records.values()]);
    const isOpenToAll = rules.all.some(isInherited);
    if (isOpenToAll && !this.isOpenToAll) this.deps.logger.warn({ rule: INHERITED_RULE }, OPEN_TO_ALL);
    this.isOpenToAll = isOpenToAll;
    // Plaintext etcd clients count as `client:etcd`. They have no certificate, so the inherited rule is not for them.
    const anonymous = isInherited(rules.ruleFor({ role: 'client', id: 'etcd' })) ? [ANONYMOUS_RULE] : [];
    const all = withEtcdAccounts([...rules.all, ...anonymous], this.accounts);
    this.control.replace({ rules: all, denied: [...this.denied.records.keys()] });
  }
}

function isInherited(rule: AccessRule | undefined): boolean {
  return rule?.who === INHERITED_RULE.who && rule.rights.join() === INHERITED_RULE.rights.join();
}

/** An unreadable rule grants no permissions, because ignoring it could grant more than it did. */
function decodeRule({ key, value }: KeyValue): AccessRule {
  const rights = readJson(value, (json): unknown => json);
  const isReadable = Array.isArray(rights) && rights.every((permission) => typeof permission === 'string');
  return { who: key.slice(RULES_PREFIX.length), rights: isReadable ? rights : [] };
}

function decodeAccount({ key, value }: KeyValue): EtcdAccountRecord | undefined {
  return decodeEtcdAccount(
    key,
    readJson(value, (json): unknown => json),
  );
}

function decodeDenied({ key, value }: KeyValue): DeniedCertificate {
  const note = readJson(value, (json) => json.note);
  return { fingerprint: key.slice(DENIED_PREFIX.length), note: typeof note === 'string' ? note : '' };
}

/** The key ranges of these records, in key order. Backups contain them. */
export const ACCESS_KEYS = {
  rules: { from: `${RESERVED_PREFIX}access/`, to: `${RESERVED_PREFIX}access0` },
  denied: { from: `${RESERVED_PREFIX}denied/`, to: `${RESERVED_PREFIX}denied0` },
  etcd: ETCD_ACCOUNT_KEYS,
} as const;
const RULES_PREFIX = ACCESS_KEYS.rules.from;
const DENIED_PREFIX = ACCESS_KEYS.denied.from;
/**
 * Exists once the cluster has inherited its rule. Backups omit it, because a backup that records its release inherits
 * nothing.
 */
const INHERITED_KEY = `${RESERVED_PREFIX}inherited/access`;
/** The permissions of every client at command level 1, which has no access rules, unless `operators` is set. */
const INHERITED_RULE: AccessRule = { who: 'client:*', rights: [...CLIENT_PERMISSIONS, ADMINISTER] };
const ANONYMOUS_RULE: AccessRule = { who: 'client:etcd', rights: CLIENT_PERMISSIONS };
const OPEN_TO_ALL =
  'every client certificate administers this cluster, as it did before the cluster had access rules; to leave that to the operator certificate, run ' +
  "`flotilla access set 'client:*' --reset --as operator`";
