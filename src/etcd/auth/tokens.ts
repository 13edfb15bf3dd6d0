import { createHmac, randomBytes, timingSafeEqual } from 'node:crypto';
import type { EtcdAccounts } from '../../access/index.js';
import { FairTable, processHealth } from '../../base/index.js';
import { RESERVED_PREFIX } from '../../metadata/index.js';
import type { EtcdHost } from '../context.js';

/** What a valid token stands for. */
export interface Login {
  readonly name: string;
  /** The hash with which the user has logged in. */
  readonly password: string;
  readonly enabledAt: number;
  usedMs: number;
}

/**
 * Issues and checks tokens. They are signed with a key of the cluster, so every director accepts them without a write for each login.
 * As in etcd, a token expires at a director when it has not been used there for five minutes, and everywhere when the user is deleted,
 * the password is changed or authentication is disabled.
 *
 * The form is `NAME.ISSUED_MS.REVISION.SIGNATURE`, with the name and the signature in base64url.
 */
export class Tokens {
  private readonly host: Pick<EtcdHost, 'store' | 'clock' | 'accounts'>;
  private readonly inUse: FairTable<string, Login>;

  constructor(host: Pick<EtcdHost, 'store' | 'clock' | 'accounts'>, inUseMax = IN_USE_MAX) {
    this.host = host;
    this.inUse = new FairTable(inUseMax);
  }

  /** @throws RpcError as `MetadataStore.execute` */
  async issue(login: Omit<Login, 'usedMs'>, timeoutMs: number): Promise<string> {
    const { store, clock } = this.host;
    if (this.key() === undefined) {
      const put = { type: 'put', key: KEY, value: randomBytes(32), lease: 0, returnPrevious: false } as const;
      const absent = { target: 'version', key: KEY, operator: '=', operand: 0 } as const;
      await store.execute({ type: 'txn', compare: [absent], thenOps: [put], elseOps: [] }, { timeoutMs });
      await store.group.readBarrier('linearizable', { timeoutMs });
    }
    const claims = `${Buffer.from(login.name).toString('base64url')}.${Math.floor(clock.wallMs())}.${store.machine.revision}`;
    return `${claims}.${this.signature(claims, login)}`;
  }

  /** Returns the same object for each use of a valid token, and extends its expiry. */
  use(token: string): Login | undefined {
    const nowMs = processHealth(this.host.clock).leaseClock.nowMs();
    const known = this.inUse.get(token);
    const login = known !== undefined && nowMs - known.usedMs < TTL_MS ? known : this.verify(token);
    if (login === undefined || !isCurrent(login, this.host.accounts())) return undefined;
    login.usedMs = nowMs;
    if (login !== known) this.inUse.set(login.name, token, login);
    return login;
  }

  /** Whether the token claims to come from a state that this director has not reached yet. */
  isAhead(token: string): boolean {
    return Number(FORM.exec(token)?.[4]) > this.host.store.machine.revision;
  }

  forgetExpired(): void {
    const nowMs = processHealth(this.host.clock).leaseClock.nowMs();
    for (const [token, { usedMs }] of this.inUse.entries()) if (nowMs - usedMs >= TTL_MS) this.inUse.delete(token);
  }

  private verify(token: string): Login | undefined {
    const [, claims, encodedName = '', issuedMs, , signature = ''] = FORM.exec(token) ?? [];
    if (claims === undefined || this.host.clock.wallMs() - Number(issuedMs) >= TTL_MS) return undefined;
    const name = Buffer.from(encodedName, 'base64url').toString();
    const { users, enabledAt } = this.host.accounts();
    const password = users.get(name)?.password;
    if (password === undefined) return undefined;
    const login = { name, password, enabledAt, usedMs: 0 };
    const expected = this.signature(claims, login);
    return expected !== undefined && timingSafeEqual(Buffer.from(expected), Buffer.from(signature)) ? login : undefined;
  }

  private signature(claims: string, { password, enabledAt }: Omit<Login, 'usedMs'>): string | undefined {
    const key = this.key();
    return key && createHmac('sha256', key).update(`${claims} ${enabledAt} ${password}`).digest('base64url');
  }

  private key(): Uint8Array | undefined {
    return this.host.store.machine.get(KEY)?.value;
  }
}

/** Whether the login is still valid. Each hash has its own salt, so a user that is deleted and added again does not match. */
export function isCurrent({ name, password, enabledAt }: Omit<Login, 'usedMs'>, accounts: EtcdAccounts): boolean {
  return accounts.isEnabled && accounts.enabledAt === enabledAt && accounts.users.get(name)?.password === password;
}

/** Backups lack this key, so that nobody can forge tokens from one. */
const KEY = `${RESERVED_PREFIX}etcd-token-key`;
const FORM = /^(([\w-]{1,700})\.(\d{1,16})\.(\d{1,16}))\.([\w-]{43})$/;
/** etcd's default of `--auth-token-ttl`. */
const TTL_MS = 300_000;
/** Beyond this number, the oldest token of the user with the most expires five minutes after it was issued. */
const IN_USE_MAX = 50_000;
