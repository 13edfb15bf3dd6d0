import {
  type AccessControl,
  type AccessRule,
  AccessRules,
  type DeniedCertificate,
  installedRules,
} from '../../access/index.js';
import { type Clock, isRecord } from '../../base/index.js';
import {
  KeyLimits,
  type KeyValue,
  type MetadataStore,
  RESERVED_PREFIX,
  WatchedRecords,
  writeRecord,
} from '../../metadata/index.js';

export interface AccessRecordsDependencies {
  readonly metadata: Pick<MetadataStore, 'execute' | 'group' | 'machine' | 'watch'>;
  /** What this director's connections ask. It gets the rules and the deny list after each change. */
  readonly control: AccessControl;
  /** Ids of the clients that administer the cluster unless a rule says otherwise. `undefined` for the usual one. */
  readonly operators: readonly string[] | undefined;
  readonly clock: Clock;
}

/**
 * The rules, the deny list and the limits for keys in the replicated metadata: one key for each rule, denied certificate and limit.
 */
export class AccessRecords {
  readonly control: AccessControl;
  readonly limits: KeyLimits;
  private readonly metadata: AccessRecordsDependencies['metadata'];
  private readonly installed: readonly AccessRule[];
  private readonly rules: WatchedRecords<AccessRule>;
  private readonly denied: WatchedRecords<DeniedCertificate>;
  private isInUse = false;

  constructor({ metadata, control, operators, clock }: AccessRecordsDependencies) {
    this.limits = new KeyLimits(metadata, clock);
    this.metadata = metadata;
    this.control = control;
    this.installed = installedRules(operators);
    this.rules = new WatchedRecords(metadata, RULES_PREFIX, decodeRule, () => this.apply());
    this.denied = new WatchedRecords(metadata, DENIED_PREFIX, decodeDenied, () => this.apply());
  }

  /** Puts the rules into force, once this director's copy of the metadata is up to date. */
  use(): void {
    this.isInUse = true;
    this.apply();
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
    await writeRecord(this.metadata, RULES_PREFIX + who, rights);
  }

  /** @throws RpcError as `MetadataStore.execute` */
  async deny({ fingerprint, note }: DeniedCertificate): Promise<void> {
    await writeRecord(this.metadata, DENIED_PREFIX + fingerprint, { note });
  }

  /** @throws RpcError as `MetadataStore.execute` */
  async readmit(fingerprint: string): Promise<void> {
    await writeRecord(this.metadata, DENIED_PREFIX + fingerprint, undefined);
  }

  close(): void {
    this.rules.close();
    this.denied.close();
    this.limits.close();
  }

  private apply(): void {
    if (!this.isInUse) return;
    const { all } = new AccessRules([...this.installed, ...this.rules.records.values()]);
    this.control.replace({ rules: all, denied: [...this.denied.records.keys()] });
  }
}

/** A rule that cannot be read gives no rights, because ignoring it could give more than it did. */
function decodeRule({ key, value }: KeyValue): AccessRule {
  const rights = parsed(value);
  const isReadable = Array.isArray(rights) && rights.every((right) => typeof right === 'string');
  return { who: key.slice(RULES_PREFIX.length), rights: isReadable ? rights : [] };
}

function decodeDenied({ key, value }: KeyValue): DeniedCertificate {
  const content = parsed(value);
  const note = isRecord(content) && typeof content.note === 'string' ? content.note : '';
  return { fingerprint: key.slice(DENIED_PREFIX.length), note };
}

function parsed(value: Uint8Array): unknown {
  try {
    return JSON.parse(Buffer.from(value).toString());
  } catch {
    return undefined;
  }
}

/** Where these records are, in the order of the keys. Backups contain them. */
export const ACCESS_KEYS = {
  rules: { from: `${RESERVED_PREFIX}access/`, to: `${RESERVED_PREFIX}access0` },
  denied: { from: `${RESERVED_PREFIX}denied/`, to: `${RESERVED_PREFIX}denied0` },
} as const;
const RULES_PREFIX = ACCESS_KEYS.rules.from;
const DENIED_PREFIX = ACCESS_KEYS.denied.from;
