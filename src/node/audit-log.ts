import {
  type Clock,
  formatAddress,
  isPromise,
  type Logger,
  type PeerIdentity,
  RpcError,
  type Timer,
} from '../base/index.js';
import type { CallContext, ForbiddenCall, Implementation, UntypedHandler } from '../rpc/index.js';

/** One line of the audit log: an administrative action, or a call that was denied for lack of a permission. */
export interface AuditEntry {
  /** ISO 8601, in UTC. */
  readonly time: string;
  /** The node that writes the line. */
  readonly node: string;
  /** `ROLE:ID` of the caller's certificate, and its SHA-256 fingerprint. */
  readonly who: string;
  readonly fingerprint: string;
  /** `HOST:PORT` of the caller. */
  readonly from: string;
  /** The method, such as `flotilla.access.setRule`. */
  readonly what: string;
  /** The request of an administrative action. */
  readonly input?: unknown;
  /** `ok`, `denied`, or the error reason if the action failed. */
  readonly result: string;
  /** The permission that a denied call lacked. */
  readonly right?: unknown;
  /** How many more times the same call was denied since its last line. Missing on the first line. */
  readonly times?: number;
}

export interface AuditLogDependencies {
  readonly node: string;
  /** Writes a line. Default: to `logger`. It must not throw. */
  readonly write?: ((entry: AuditEntry) => void) | undefined;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Records who did what to the cluster. Identical calls that are denied within a second share a line, so that they
 * cannot fill the disk.
 */
export class AuditLog {
  private readonly deps: AuditLogDependencies;
  /** The denied calls already logged in this second, with their repeat counts. */
  private readonly repeated = new Map<string, { readonly entry: AuditEntry; times: number }>();
  /** The number of lines per certificate in this second. */
  private readonly linesOf = new Map<string, number>();
  private timer: Timer | undefined;

  constructor(deps: AuditLogDependencies) {
    this.deps = deps;
  }

  denied({ peer, remote, method, error }: ForbiddenCall): void {
    const { right } = (error.details ?? {}) as { readonly right?: unknown };
    const { fingerprint } = peer;
    const isNew = !this.repeated.has(`${fingerprint} ${method} ${String(right)}`);
    const lines = this.linesOf.get(fingerprint) ?? 0;
    // Beyond its limit, a peer's denied calls share one line, so that it cannot crowd other peers out of the log.
    const isOverPeerLimit = isNew && lines >= LINES_PER_PEER_MAX;
    const key = isOverPeerLimit ? `${fingerprint} rest` : `${fingerprint} ${method} ${String(right)}`;
    const known = this.repeated.get(key);
    if (known !== undefined) known.times += 1;
    if (known !== undefined || this.repeated.size >= LINES_PER_SECOND_MAX) return;
    const about =
      right === undefined || isOverPeerLimit ? {} : { right: String(right).slice(0, PERMISSION_LENGTH_MAX) };
    const what = isOverPeerLimit ? 'other calls' : method;
    const entry = { ...this.start(peer, formatAddress(remote), what), result: 'denied', ...about };
    this.repeated.set(key, { entry, times: 0 });
    this.linesOf.set(fingerprint, lines + 1);
    this.timer ??= this.deps.clock.setTimer(SECOND_MS, () => this.summarize(), { unref: true });
    this.write(entry);
  }

  /** Wraps the handlers of `methods` so that they log the caller and the result. */
  watch({ service, handlers }: Implementation, methods: readonly string[]): Implementation {
    const watched: Record<string, UntypedHandler> = { ...handlers };
    for (const name of methods) {
      const handler = handlers[name];
      if (handler !== undefined) watched[name] = (input, context) => this.run(handler, input, context);
    }
    return { service, handlers: watched };
  }

  close(): void {
    this.timer?.cancel();
    this.summarize();
  }

  private run(handler: UntypedHandler, input: unknown, context: CallContext): unknown {
    const note = (result: string): void => this.logAction(context, input, result);
    const fail = (thrown: unknown): never => {
      const { reason } = RpcError.from(thrown);
      if (reason !== 'FORBIDDEN') note(reason); // A denied call is already logged.
      throw thrown;
    };
    let output: unknown;
    try {
      output = handler(input, context);
    } catch (thrown) {
      return fail(thrown);
    }
    if (isPromise(output)) {
      return output.then((value: unknown) => {
        note('ok');
        return value;
      }, fail);
    }
    note('ok'); // A stream has started; its outcome depends on the reader.
    return output;
  }

  /** Logs an administrative action and its result. */
  logAction({ peer, remote, method }: Omit<ForbiddenCall, 'error'>, input: unknown, result: string): void {
    // The forwarding director has already logged the request.
    const isForwarded = (input as { readonly isForwarded?: unknown } | undefined)?.isForwarded === true;
    if (peer.role === 'director' && isForwarded) return;
    this.write({ ...this.start(peer, formatAddress(remote), method), input, result });
  }

  private start({ role, id, fingerprint }: PeerIdentity, from: string, what: string): Omit<AuditEntry, 'result'> {
    const { node, clock } = this.deps;
    return { time: new Date(clock.wallMs()).toISOString(), node, who: `${role}:${id}`, fingerprint, from, what };
  }

  private summarize(): void {
    this.timer = undefined;
    const ended = [...this.repeated.values()];
    this.repeated.clear();
    this.linesOf.clear();
    const time = new Date(this.deps.clock.wallMs()).toISOString();
    for (const { entry, times } of ended) if (times > 0) this.write({ ...entry, time, times });
  }

  private write(entry: AuditEntry): void {
    const { write, logger } = this.deps;
    if (write === undefined) logger.info({ audit: entry }, 'audit');
    else write(entry);
  }
}

const SECOND_MS = 1_000;
/** Beyond this many distinct denied calls per second, the server only counts them. */
const LINES_PER_SECOND_MAX = 1_000;
/** Per second, so that one certificate cannot crowd the denials of the others out of the log. */
const LINES_PER_PEER_MAX = 10;
/** A permission can contain a key of 4 KiB. */
const PERMISSION_LENGTH_MAX = 256;
