import type { IncomingHttpHeaders } from 'node:http';
import { RpcError } from '../base/index.js';
import { sameText } from '../observability/index.js';
import type { JobAction } from './snapshot.js';

/**
 * Checks that a request, which may already read the dashboard, may also change jobs.
 *
 * A browser adds a client certificate to the requests of any site, but never the token's header. So the token alone stops
 * cross-site request forgery and DNS rebinding, and the origin check is a second defence.
 *
 * @param token `undefined` if actions are disabled
 * @throws RpcError `FORBIDDEN`
 */
export function authorizeAction(headers: IncomingHttpHeaders, token: string | undefined): void {
  if (token === undefined) {
    throw RpcError.of('FORBIDDEN', 'this dashboard cannot change jobs: start the director with --http-action-token');
  }
  if (isCrossOrigin(headers)) {
    const message = "jobs can be changed only from the dashboard's own page; a proxy must pass on the Host header";
    throw RpcError.of('FORBIDDEN', message, { details: { right: 'same-origin' } });
  }
  if (!sameText(String(headers['x-flotilla-action-token'] ?? ''), token)) {
    const message = 'the action token is missing or wrong; it is in the file of --http-action-token';
    throw RpcError.of('FORBIDDEN', message, { details: { right: 'action-token' } });
  }
}

/** The leader validates the method and the id. @throws RpcError `INPUT_INVALID` */
export function parseAction(query: URLSearchParams): JobAction {
  const action = query.get('action');
  const method = query.get('method') ?? '';
  const id = query.get('id') ?? '';
  switch (action) {
    case 'pause':
    case 'resume':
      return { action, method };
    case 'retry':
      return { action, method, id, atMs: timeOf(query, 'atMs') };
    case 'cancel':
      return { action, method, id, submittedAtMs: timeOf(query, 'submittedAtMs') };
    default:
      throw RpcError.of('INPUT_INVALID', 'action must be retry, cancel, pause or resume');
  }
}

/** Browsers send `Sec-Fetch-Site` only over HTTPS and to loopback addresses. Other programs send neither header. */
function isCrossOrigin({ origin, host, 'sec-fetch-site': site }: IncomingHttpHeaders): boolean {
  if (site !== undefined) return site !== 'same-origin';
  return origin !== undefined && origin !== `http://${host}` && origin !== `https://${host}`;
}

function timeOf(query: URLSearchParams, name: string): number {
  const timeMs = Number(query.get(name) || Number.NaN);
  if (Number.isFinite(timeMs)) return timeMs;
  throw RpcError.of('INPUT_INVALID', `${name} must be the number that the job's status has in that field`);
}
