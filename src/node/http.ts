import type { Logger } from '../base/index.js';
import {
  type HttpEndpoint,
  type HttpEndpointOptions,
  type HttpPages,
  type NodeView,
  startHttpEndpoint,
} from '../observability/index.js';
import type { TlsOptions } from '../transport/index.js';

/**
 * Where a node serves `/livez`, `/readyz`, `/metrics` and `/status`: `HOST:PORT`, with port 0 for a free one. At a
 * non-loopback address, requests need `token`, or a client certificate if the `tls` options name files.
 */
export type HttpOption = string | Pick<HttpEndpointOptions, 'listen' | 'token' | 'isDenied'>;

/** @throws FlotillaError as `startHttpEndpoint` */
export async function serveHttp(
  http: HttpOption | undefined,
  node: NodeView & { isDenied(fingerprint: string): boolean },
  tls: TlsOptions,
  logger: Logger,
  pages?: HttpPages,
): Promise<HttpEndpoint | undefined> {
  if (http === undefined) return undefined;
  const given: Exclude<HttpOption, string> = typeof http === 'string' ? { listen: http } : http;
  const isDenied = (fingerprint: string): boolean =>
    node.isDenied(fingerprint) || given.isDenied?.(fingerprint) === true;
  return await startHttpEndpoint({
    ...given,
    isDenied,
    node,
    pages,
    tls: 'certFile' in tls ? tls : undefined,
    logger,
  });
}
