import { certificateName, chainExpiry, deniedIn, formatDuration, issuerAdvice } from '../../base/index.js';
import type { NodeActivity } from '../../node/index.js';
import type { Survey } from '../ask-directors.js';
import type { NodeReport } from '../director-client.js';
import { groupBy } from '../group-by.js';
import { type Problem, plural, type Warning } from './problem.js';

export function directorCertificates({ answering }: Survey, wallMs: number): Problem[] {
  const stateOnceExpired = answering.length < 3 ? 'down' : 'degraded';
  return answering.flatMap(({ status }) => certificate(`director ${status.id}`, status, wallMs, stateOnceExpired));
}

/** Directors report their certificates in their status instead. */
export function workerCertificates(reports: readonly NodeReport[], wallMs: number): Problem[] {
  return reports
    .filter(({ member }) => member.role !== 'director')
    .flatMap(({ member, activity }) => certificate(`worker ${member.id}`, activity, wallMs, 'degraded'));
}

/** Until a CA has expired, it is only a warning. But a problem names it if renewing the node's certificate would not help. */
function certificate(
  node: string,
  { certificateNotAfterMs: leafMs, issuerExpiry }: Pick<NodeActivity, 'certificateNotAfterMs' | 'issuerExpiry'>,
  wallMs: number,
  stateOnceExpired: Problem['state'],
): Problem[] {
  if (leafMs === undefined) return [];
  const { notAfterMs, issuer } = chainExpiry(leafMs, issuerExpiry);
  const isOver = notAfterMs <= wallMs;
  if (!isOver && leafMs - wallMs > WARN_BEFORE_MS) return [];
  const state = isOver ? stateOnceExpired : 'degraded';
  const when = isOver ? 'has expired' : `expires in ${formatDuration(notAfterMs - wallMs)}`;
  const sinceMs = isOver ? notAfterMs : undefined;
  if (issuer === undefined) return [{ state, what: `the certificate of ${node} ${when}`, todo: RENEW, sinceMs }];
  return [{ state, what: `${certificateName(issuer)} of ${node} ${when}`, todo: issuerAdvice(issuer), sinceMs }];
}

/** Many nodes have the same CA, so they share one line. */
export function expiringIssuers({ answering }: Survey, wallMs: number, reports: readonly NodeReport[]): Warning[] {
  const issuerByNode = new Map([
    ...answering.map(({ status }) => [`director ${status.id}`, status.issuerExpiry] as const),
    ...reports.map(({ member, activity }) => [`${member.role} ${member.id}`, activity.issuerExpiry] as const),
  ]);
  const expiring = [...issuerByNode].flatMap(([node, issuer]) => {
    if (issuer === undefined || issuer.notAfterMs <= wallMs || issuer.notAfterMs - wallMs > CA_WARN_BEFORE_MS)
      return [];
    return [{ node, issuer }];
  });
  const groups = groupBy(expiring, ({ issuer }) => `${issuer.notAfterMs} ${issuer.subject}`);
  return [...groups.values()].map(([{ issuer, node }, ...others]) => {
    const nodes = others.length === 0 ? node : `${node} and ${plural(others.length, 'other node')}`;
    const what = `${certificateName(issuer)} of ${nodes} expires in ${formatDuration(issuer.notAfterMs - wallMs)}`;
    return { what, todo: issuerAdvice(issuer) };
  });
}

/** These workers cannot connect to report the problem themselves. */
export function expiredWorkers({ answering }: Survey): Problem[] {
  const workers = new Set(answering.flatMap(({ status }) => status.expiredWorkers ?? []));
  return [...workers].map((worker) => ({
    state: 'degraded',
    what: `the certificate of worker ${worker} has expired, so the worker was removed`,
    todo: RENEW,
  }));
}

/** What to do about a rejected certificate. A renewal keeps the key, so it would undo a revocation. */
export function certificateAdvice(rejection: string): string {
  if (deniedIn(rejection) !== undefined)
    return 'do not renew a revoked certificate: if its holder is still needed, give it a new key and certificate';
  if (rejection.includes('certificate is for')) return 'another node has that address: stop or move it';
  return rejection.includes('expired') ? RENEW : 'check the certificates and CAs of both sides: `flotilla certs show`';
}

const RENEW = 'replace its files, which are reloaded without a restart: `flotilla certs init --renew`';
const WARN_BEFORE_MS = 7 * 24 * 3_600_000;
/** Replacing a CA involves every node and client, so it needs more notice. */
const CA_WARN_BEFORE_MS = 30 * 24 * 3_600_000;
