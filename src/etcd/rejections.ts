import { type Clock, escapeText, formatAddress, type Logger, type SocketAddress, type Timer } from '../base/index.js';

/**
 * Logs the clients that the port rejects, with the cause. Clients retry quickly and anyone can connect, so within an interval the
 * same cause from the same host shares a line, and the number of lines is limited.
 */
export class RejectionLog {
  private readonly clock: Clock;
  private readonly logger: Logger;
  /** By host and cause: how often a rejection has been repeated since its line. */
  private readonly hosts = new Map<string, Map<string, number>>();
  private unlogged = 0;
  private timer: Timer | undefined;

  constructor(clock: Clock, logger: Logger) {
    this.clock = clock;
    this.logger = logger;
  }

  /** @param cause may contain text from the client */
  add(remote: SocketAddress, cause: string): void {
    this.timer ??= this.clock.setTimer(INTERVAL_MS, () => this.summarize(), { unref: true });
    const text = escapeText(cause.slice(0, CAUSE_CHARS_MAX));
    if (!this.hosts.has(remote.host) && this.hosts.size < HOSTS_MAX) this.hosts.set(remote.host, new Map());
    const causes = this.hosts.get(remote.host);
    const times = causes?.get(text);
    if (causes === undefined || (times === undefined && causes.size >= CAUSES_MAX)) this.unlogged += 1;
    else if (times !== undefined) causes.set(text, times + 1);
    else {
      causes.set(text, 0);
      this.logger.warn({ from: formatAddress(remote), cause: text }, REJECTED);
    }
  }

  close(): void {
    this.timer?.cancel();
    this.summarize();
  }

  private summarize(): void {
    for (const [from, causes] of this.hosts) {
      for (const [cause, times] of causes) if (times > 0) this.logger.warn({ from, cause, times }, REJECTED);
    }
    if (this.unlogged > 0) this.logger.warn({ cause: 'too many causes to list', times: this.unlogged }, REJECTED);
    this.hosts.clear();
    this.unlogged = 0;
    this.timer = undefined;
  }
}

/** Read it early: a closed socket has no address. */
export function remoteOf(socket: {
  remoteAddress?: string | undefined;
  remotePort?: number | undefined;
}): SocketAddress {
  return { host: socket.remoteAddress ?? '', port: socket.remotePort ?? 0 };
}

const REJECTED = 'rejected an etcd client';
const INTERVAL_MS = 10_000;
const HOSTS_MAX = 20;
/** For each host, so that one cannot keep the others out of the log. */
const CAUSES_MAX = 10;
const CAUSE_CHARS_MAX = 400;
