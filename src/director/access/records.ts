import { createHash } from 'node:crypto';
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
import { allFingerprints } from '../../certs/index.js';
import {
  jsonPut,
  KeyLimits,
  type KeyValue,
  LEVEL_KEY,
  type MetadataStore,
  RESERVED_PREFIX,
  readJson,
  singleKey,
  WatchedRecords,
  writeRecord,
} from '../../metadata/index.js';
import type { CallPeer } from '../../rpc/index.js';

export interface AccessRecordsDependencies {
  readonly metadata: Pick<MetadataStore, 'execute' | 'group' | 'machine' | 'watch'>;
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

  constructor(deps: AccessRecordsDependencies) {
    const { metadata, control, operators, clock } = deps;
    this.limits = new KeyLimits(metadata, clock);
    this.deps = deps;
    this.control = control;
    this.installed = installedRules(operators, deps.workersMayCall);
    const decodeStored = (item: KeyValue) => (this.isInherited(item) ? undefined : decodeRule(item));
    this.rules = new WatchedRecords(metadata, RULES_PREFIX, decodeStored, () => this.apply());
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
   * Deletes the inherited rule, which this director ignores, so that other directors and backups do not have it either.
   *
   * @throws RpcError as `MetadataStore.execute` and `ReplicatedGroup.readBarrier`
   */
  async deleteInheritedRule(): Promise<void> {
    const { metadata, logger } = this.deps;
    await this.sync();
    const item = metadata.machine.get(ALL_CLIENTS_KEY);
    if (item === undefined || !this.isInherited(item)) return;
    await metadata.execute({
      type: 'txn',
      compare: [{ target: 'modRevision', key: item.key, operator: '=', operand: item.modRevision }],
      thenOps: [{ type: 'delete', range: singleKey(item.key), returnPrevious: false }],
      elseOps: [],
    });
    logger.warn({ rule: decodeRule(item) }, 'the access rule that made every client an administrator was removed');
  }

  /** @throws RpcError `FORBIDDEN` unless the peer administers the cluster */
  demandAdministrator(peer: CallPeer): void {
    if (peer.may(ADMINISTER)) return;
    const [operator = OPERATOR] = this.deps.operators ?? [];
    const ifMissing = operator === OPERATOR ? ', which `flotilla certs init` adds if it is missing' : '';
    const remedy = `use the operator certificate (${operator}.crt)${ifMissing}, or start the directors with \`--operators ID\``;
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
    const key = RULES_PREFIX + who;
    if (key !== ALL_CLIENTS_KEY || JSON.stringify(rights) !== ADMINISTRATOR_JSON) {
      return await writeRecord(this.deps.metadata, key, rights);
    }
    // The newline distinguishes an operator's rule from the inherited one, also in a backup.
    const value = Buffer.from(`${ADMINISTRATOR_JSON}\n`);
    await this.deps.metadata.execute({ type: 'put', key, value, lease: 0, returnPrevious: false });
    await this.sync();
  }

  /** @throws RpcError as `MetadataStore.execute` */
  async deny({ fingerprint, ...content }: DeniedCertificate): Promise<void> {
    await writeRecord(this.deps.metadata, DENIED_PREFIX + fingerprint, content);
  }

  /** Replaces an entry of the deny list, unless it was changed or removed meanwhile. @throws RpcError as `MetadataStore.execute` */
  async amendDenial(entry: DeniedCertificate, { fingerprint, ...content }: DeniedCertificate): Promise<void> {
    if (this.denied.records.get(fingerprint) !== entry) return;
    const key = DENIED_PREFIX + fingerprint;
    await this.deps.metadata.execute({
      type: 'txn',
      compare: [{ target: 'modRevision', key, operator: '=', operand: this.denied.revisionOf(fingerprint) }],
      thenOps: [jsonPut(key, content)],
      elseOps: [],
    });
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
   * Whether a record is the rule that directors have added to data of command level 1, in which every client was an
   * administrator. It was written once, before the feature level first rose. Backups omit the level, so it also precedes
   * that of a restored cluster.
   */
  private isInherited({ key, value, version, modRevision }: KeyValue): boolean {
    if (key !== ALL_CLIENTS_KEY || version !== 1 || Buffer.from(value).toString() !== ADMINISTRATOR_JSON) return false;
    const level = this.deps.metadata.machine.get(LEVEL_KEY);
    return level === undefined || modRevision < level.createRevision;
  }

  private apply(): void {
    if (!this.isInUse) return;
    const rules = new AccessRules([...this.installed, ...this.rules.records.values()]);
    // Plaintext etcd clients count as `client:etcd`. They have no certificate, so they do not administer with all clients.
    const { who, rights } = rules.ruleFor({ role: 'client', id: 'etcd' }) ?? {};
    const anonymous = who === 'client:*' && JSON.stringify(rights) === ADMINISTRATOR_JSON ? [ANONYMOUS_RULE] : [];
    const all = withEtcdAccounts([...rules.all, ...anonymous], this.accounts);
    const denied = [...new Set(this.deniedCertificates.flatMap(allFingerprints))];
    // The installed rules depend on a director's options and release, so they may differ although nothing has changed.
    const stored = JSON.stringify([[...this.rules.records.values()], denied]);
    this.control.replace({ rules: all, denied, digest: createHash('sha256').update(stored).digest('hex') });
  }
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
  const { note, keyFingerprint, relatedFingerprints } = readJson(value, (json) => ({ ...json })) ?? {};
  const entry = { fingerprint: key.slice(DENIED_PREFIX.length), note: typeof note === 'string' ? note : '' };
  if (typeof keyFingerprint !== 'string' || !Array.isArray(relatedFingerprints)) return entry;
  return { ...entry, keyFingerprint, relatedFingerprints };
}

/** The key ranges of these records, in key order. Backups contain them. */
export const ACCESS_KEYS = {
  rules: { from: `${RESERVED_PREFIX}access/`, to: `${RESERVED_PREFIX}access0` },
  denied: { from: `${RESERVED_PREFIX}denied/`, to: `${RESERVED_PREFIX}denied0` },
  etcd: ETCD_ACCOUNT_KEYS,
} as const;
const RULES_PREFIX = ACCESS_KEYS.rules.from;
const DENIED_PREFIX = ACCESS_KEYS.denied.from;
const ALL_CLIENTS_KEY = `${RULES_PREFIX}client:*`;
/** The default permissions of clients with `administer` added, as stored. */
const ADMINISTRATOR_JSON = JSON.stringify([...CLIENT_PERMISSIONS, ADMINISTER]);
const ANONYMOUS_RULE: AccessRule = { who: 'client:etcd', rights: CLIENT_PERMISSIONS };
