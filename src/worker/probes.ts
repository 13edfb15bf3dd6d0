import type { Logger } from '../base/index.js';
import { type HttpOption, serveHttp, VERSION } from '../node/index.js';
import type { HttpEndpoint, NodeView } from '../observability/index.js';
import type { TlsOptions } from '../transport/index.js';

type ProbedNode = NodeView & { isDenied(fingerprint: string): boolean };

/** The HTTP endpoint of a worker. It opens before the services load, which can take longer than a liveness probe waits. */
export class Probes {
  endpoint: HttpEndpoint | undefined;
  /** What `/readyz` reports until {@link worker} is set. */
  loading: () => string | undefined = () => undefined;
  /** What `/readyz` reports without the token, while a check or declaration keeps the worker unready. */
  unreadyNames: () => string | undefined = () => undefined;
  /** What `/livez` reports. */
  notLive: () => string | undefined = () => undefined;
  worker: ProbedNode | undefined;

  /** Does nothing if it is open already. @throws FlotillaError as `serveHttp` */
  async open(http: HttpOption | undefined, tls: TlsOptions, logger: Logger): Promise<void> {
    const view: ProbedNode = {
      notReady: () => (this.worker === undefined ? (this.loading() ?? 'starting') : this.worker.notReady()),
      unreadyNames: () => this.unreadyNames(),
      notLive: () => this.notLive(),
      status: () => this.worker?.status() ?? { version: VERSION, registered: false },
      metrics: () => this.worker?.metrics() ?? [],
      isDenied: (fingerprint) => this.worker?.isDenied(fingerprint) ?? false,
    };
    this.endpoint ??= await serveHttp(http, view, tls, logger);
  }
}
