import type { X509Certificate } from 'node:crypto';
import type { SecureContextOptions, Server, TLSSocket } from 'node:tls';
import { type Clock, loopBudget, type Timer } from '../base/index.js';
import { certificateDateMs, nextIteration } from '../system/index.js';
import { FileChanges, type TlsOptions } from '../transport/index.js';
import { ClientTrust, type PortConnection } from './client-trust.js';

/**
 * Keeps a TLS server for third-party clients up to date: it reloads changed files, and checks open connections again.
 *
 * The server must not resume sessions, because they come without their chain. Its own renewal then needs to retire nothing:
 * such clients check its certificate only in the handshake.
 */
export class TlsPort<Credentials extends PortCredentials> {
  credentials: Credentials;
  private readonly server: Server;
  private readonly options: TlsPortOptions<Credentials>;
  private readonly changes: FileChanges;
  private readonly clients = new Map<ClientTrust, AuthorityKind>();
  /** Increases whenever a CA is removed or expires. */
  private epoch = 0;
  /** By TCP socket, because a handshake uses the CAs of the moment at which its socket was accepted. */
  private readonly epochs = new WeakMap<object, number>();
  private validAuthorities: readonly string[] = [];
  private loadedMs: number;
  private timer: Timer;
  private isClosed = false;

  /** @param credentials those with which `server` was created */
  constructor(server: Server, credentials: Credentials, options: TlsPortOptions<Credentials>) {
    const { tls, otherFiles = [], clock } = options;
    const files = 'caFile' in tls ? [tls.caFile, tls.certFile, tls.keyFile] : [];
    this.server = server;
    this.credentials = credentials;
    this.options = options;
    this.changes = new FileChanges([...files, ...otherFiles].filter((file) => file !== undefined));
    this.loadedMs = clock.nowMs();
    this.updateEpoch();
    server.on('connection', (socket) => this.epochs.set(socket, this.epoch));
    this.timer = this.arm();
  }

  /** Checks the client certificate of an accepted connection against the CAs of one kind, until the socket closes. */
  watch(socket: TLSSocket, kind: AuthorityKind, connection: PortConnection): void {
    if (socket.destroyed) return;
    const epoch = this.epochs.get((socket as { _parent?: object })._parent ?? socket) ?? 0;
    const client = new ClientTrust(socket, connection, epoch, this.options.clock);
    this.clients.set(client, kind);
    socket.once('close', () => this.clients.delete(client));
  }

  close(): void {
    this.isClosed = true;
    this.timer.cancel();
  }

  private arm(): Timer {
    const { tls, clock } = this.options;
    const check = async (): Promise<void> => {
      await this.reload().catch(this.options.onUnusable);
      this.updateEpoch();
      await this.checkClients();
      if (!this.isClosed) this.timer = this.arm();
    };
    return clock.setTimer(Math.min(tls.reloadIntervalMs || CHECK_MS, CHECK_MS), () => void check(), { unref: true });
  }

  private async reload(): Promise<void> {
    const { clock, load } = this.options;
    if (!(await this.changes.check()) && clock.nowMs() - this.loadedMs < UNCHANGED_RELOAD_MS) return;
    this.loadedMs = clock.nowMs();
    const credentials = await load(this.credentials);
    this.server.setSecureContext(credentials.context);
    this.credentials = credentials;
  }

  private updateEpoch(): void {
    const wallMs = certificateDateMs(this.options.clock);
    const valid = Object.entries(this.credentials.authorities).flatMap(([kind, authorities]) =>
      authorities.filter((ca) => Date.parse(ca.validTo) >= wallMs).map((ca) => `${kind} ${ca.fingerprint256}`),
    );
    if (this.validAuthorities.some((ca) => !valid.includes(ca))) this.epoch += 1;
    this.validAuthorities = valid;
  }

  private async checkClients(): Promise<void> {
    const { clock } = this.options;
    const budget = loopBudget(clock, 'data');
    let startMs = clock.nowMs();
    for (const [client, kind] of this.clients) {
      client.check(this.credentials.authorities[kind], this.epoch);
      const spentMs = clock.nowMs() - startMs;
      if (spentMs < budget.sliceMs('http')) continue;
      budget.spend('http', spentMs);
      await nextIteration();
      startMs = clock.nowMs();
    }
  }
}

/** The cluster's CAs, or those that can vouch only for etcd users. */
export type AuthorityKind = 'cluster' | 'users';

export interface PortCredentials {
  readonly context: SecureContextOptions;
  readonly authorities: Readonly<Record<AuthorityKind, readonly X509Certificate[]>>;
}

interface TlsPortOptions<Credentials> {
  readonly tls: TlsOptions;
  /** The files that `load` reads in addition to those of `tls`. */
  readonly otherFiles?: readonly (string | undefined)[];
  readonly clock: Clock;
  readonly load: (previous: Credentials) => Promise<Credentials>;
  /** Receives the error of a reload. The old credentials stay in use. */
  readonly onUnusable: (error: unknown) => void;
}

const CHECK_MS = 5_000;
/** Unchanged files are loaded too, because time alone makes a certificate usable or unusable. */
const UNCHANGED_RELOAD_MS = 60_000;
