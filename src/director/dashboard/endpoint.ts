import type { AccessControl } from '../../access/index.js';
import { type ClusterStatus, publicStatus } from '../../admin/index.js';
import { nodeId, RpcError, type SocketAddress } from '../../base/index.js';
import { Dashboard, type DashboardSource, type JobAction } from '../../dashboard/index.js';
import { type AuditLog, type NodeReporter, type NodeRuntime, serveHttp } from '../../node/index.js';
import type { HttpEndpoint } from '../../observability/index.js';
import { CallingPeer, type ChannelPool } from '../../rpc/index.js';
import { readPeerCertificate, type TlsOptions } from '../../transport/index.js';
import { type ClusterHandlersDependencies, membersOf } from '../cluster-handlers.js';
import { type DirectorHttpOption, dashboardOptionsOf } from './http-option.js';
import { LeaderJobActions } from './job-actions.js';
import { LeaderJobReader } from './job-reader.js';

/** The components of a director that its HTTP endpoint exposes. */
export interface DirectorHttpParts {
  readonly director: Omit<Parameters<typeof serveHttp>[1], 'status'> & { status(): ClusterStatus };
  readonly deps: { readonly runtime: NodeRuntime; readonly channels: ChannelPool };
  readonly access: AccessControl;
  readonly audit: AuditLog;
  readonly status: ClusterHandlersDependencies;
  readonly reporter: NodeReporter;
}

export type DirectorHttp = Pick<HttpEndpoint, 'address' | 'url' | 'close'>;

/** Opens the HTTP endpoint of a director, with the dashboard. @throws FlotillaError as `startHttpEndpoint` */
export async function openDirectorHttp(
  { http: option, tls }: { readonly http?: DirectorHttpOption | undefined; readonly tls: TlsOptions },
  parts: DirectorHttpParts,
): Promise<DirectorHttp | undefined> {
  if (option === undefined) return undefined;
  const { director, deps, access, status, reporter } = parts;
  const { runtime, channels } = deps;
  const { clock, logger, identity } = runtime;
  const source: DashboardSource = {
    id: identity.id,
    clock,
    logger,
    channels,
    status: () => director.status(),
    members: () => membersOf(status),
    activity: () => reporter.activity(true),
    metadata: () => status.cluster()?.userMetadata,
    jobs: (certificate, signal) => {
      const jobs = status.cluster()?.jobs;
      const facts = certificate === undefined ? { identity } : readPeerCertificate(certificate);
      // A request would start the broker.
      if (!jobs?.areUsed || typeof facts === 'string') return undefined;
      return new LeaderJobReader(jobs, facts.identity, signal);
    },
    act: (certificate, remote, action) => actAndAudit(parts, certificate, remote, action),
    holderOf: (certificate) => {
      const facts = readPeerCertificate(certificate);
      return typeof facts === 'string' ? undefined : new CallingPeer(facts.identity, access);
    },
    onForbidden: (certificate, call) => {
      const facts = certificate === undefined ? undefined : readPeerCertificate(certificate);
      access.onForbidden({ ...call, peer: typeof facts === 'object' ? facts.identity : ANONYMOUS });
    },
  };
  const dashboard = new Dashboard(source, dashboardOptionsOf(option));
  const view: Parameters<typeof serveHttp>[1] = {
    // All readers share one response, and any certificate of the cluster may ask for it.
    status: () => publicStatus(director.status()),
    metrics: () => director.metrics(),
    notReady: () => director.notReady(),
    isDenied: (fingerprint) => director.isDenied(fingerprint),
  };
  return await serveHttp(option, view, tls, logger, dashboard);
}

async function actAndAudit(
  { deps, status, audit }: DirectorHttpParts,
  certificate: Uint8Array | undefined,
  remote: SocketAddress,
  action: JobAction,
): Promise<void> {
  const facts = certificate === undefined ? undefined : readPeerCertificate(certificate);
  if (typeof facts === 'string') throw RpcError.of('FORBIDDEN', 'the certificate names no identity of this cluster');
  const call = { peer: facts?.identity ?? ANONYMOUS, remote, method: 'POST /dashboard/action' };
  try {
    const jobs = status.cluster()?.jobs;
    if (jobs === undefined)
      throw RpcError.of('NO_LEADER', 'the director is still bootstrapping or joining its cluster');
    await new LeaderJobActions(jobs, facts?.identity ?? deps.runtime.identity).apply(action);
  } catch (thrown) {
    const { code, reason } = RpcError.from(thrown);
    // The dashboard logs all denied requests.
    if (reason !== 'FORBIDDEN') audit.logAction(call, action, reason === 'APPLICATION' ? code : reason);
    throw thrown;
  }
  audit.logAction(call, action, 'ok');
}

/** The identity of callers without a cluster certificate: local programs and holders of the token. */
const ANONYMOUS = {
  role: 'client',
  id: nodeId('http'),
  notAfterMs: Number.POSITIVE_INFINITY,
  fingerprint: '',
} as const;
