/** Keeps the pages of other sites from calling with a visitor's cookies, or from within a visitor's network. */

import { isOwnHost } from '../system/index.js';
import { Rejection } from './errors.js';
import type { HttpRequest, ResponseHeaders } from './http-message.js';
import type { GatewaySettings } from './options.js';

/**
 * Checks where a request comes from, and adds the CORS headers for an allowed origin to `response`.
 *
 * @throws RpcError `FORBIDDEN`
 */
export function admitOrigin(
  { headers, method, url }: Pick<HttpRequest, 'headers' | 'method' | 'url'>,
  settings: GatewaySettings,
  response: ResponseHeaders,
): void {
  const { hosts, origins, responseHeaders } = settings;
  const host = (headers.get('host') ?? url.host).toLowerCase();
  if (!hosts.includes('*') && !isOwnHost(host, ...hosts)) {
    throw new Rejection('FORBIDDEN', `the gateway does not serve ${host}; add the name to its hosts`, 421);
  }
  const origin = headers.get('origin');
  if (origins.length > 0) response.set('vary', 'origin');
  if (origin !== null && (origins.includes(origin) || origins.includes('*'))) {
    const isListed = origins.includes(origin);
    response.set('access-control-allow-origin', isListed ? origin : '*');
    if (isListed) response.set('access-control-allow-credentials', 'true');
    const ofJobs = settings.jobs.length > 0 ? ['location', 'preference-applied'] : [];
    response.set('access-control-expose-headers', ['retry-after', ...ofJobs, ...responseHeaders].join(', '));
    if (method !== 'OPTIONS') return;
    response.set('access-control-allow-headers', headers.get('access-control-request-headers') ?? '');
    if (settings.jobs.length > 0) response.set('access-control-allow-methods', 'DELETE');
    response.set('access-control-max-age', '600');
  } else if (!isSameOrigin(headers.get('sec-fetch-site'), origin, host)) {
    throw new Rejection(
      'FORBIDDEN',
      `the gateway rejects calls from ${origin ?? 'other sites'}; add it to its origins`,
    );
  }
}

/**
 * Browsers send `sec-fetch-site` only to HTTPS and loopback. It is preferred, because it stays correct behind a proxy
 * that changes the host. A request with neither header is not a browser POST.
 */
function isSameOrigin(site: string | null, origin: string | null, host: string): boolean {
  if (site !== null) return site === 'same-origin' || site === 'none';
  return origin === null || origin === `http://${host}` || origin === `https://${host}`;
}
