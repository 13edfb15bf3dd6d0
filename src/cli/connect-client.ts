import { accessSync, constants } from 'node:fs';
import { join } from 'node:path';
import { OPERATOR } from '../access/index.js';
import { askDirectors, type ClusterAdmin, type DirectorClient, directorFor, GRACE_MS } from '../admin/index.js';
import { RpcError } from '../base/index.js';
import { ensureNodeCertificate } from '../certs/index.js';
import { ClusterClient, type ClusterClientOptions, connectDirectors } from '../client/index.js';
import type { WorkerMethod, WorkerRecord } from '../registry/index.js';
import { type ConnectFlags, optionsOf } from './input/shared-options.js';
import { createLogger } from './serving/logging.js';

/**
 * Runs `use` with a client of the cluster of `--connect`, and closes the client afterwards. It has the certificate of the
 * client `--as` from the directory `--certs`.
 *
 * @throws everything that `ClusterClient.connect`, `ensureNodeCertificate` and `use` throw; `CONNECT_FAILED` says what to do
 */
export async function withClient<T>(
  flags: ConnectFlags,
  options: Partial<ClusterClientOptions>,
  use: (client: ClusterClient) => Promise<T>,
): Promise<T> {
  const all = { ...(await optionsFor(flags)), connectTimeoutMs: CONNECT_TIMEOUT_MS, ...options };
  const client = await ClusterClient.connect(all).catch((error: unknown) => Promise.reject(withHint(error)));
  try {
    return await use(client);
  } finally {
    await client.close();
  }
}

/**
 * Runs `use` with a client of the directors of `--connect`, and closes the client afterwards. It needs no leader.
 *
 * @throws everything that `use` throws; `CONNECT_FAILED` says what to do
 */
export async function withDirectors<T>(
  flags: ConnectFlags,
  use: (directors: DirectorClient) => Promise<T>,
): Promise<T> {
  const directors = await connectDirectors(await optionsFor(flags));
  try {
    return await use(directors);
  } catch (error) {
    throw withHint(error);
  } finally {
    await directors.close();
  }
}

/** The description of a method from the first worker that serves it; `undefined` when none does. */
export function findMethod(workers: readonly WorkerRecord[], name: string): WorkerMethod | undefined {
  return workers.flatMap(({ methods }) => methods).find((method) => method.name === name);
}

async function optionsFor(flags: ConnectFlags) {
  const config = optionsOf(flags);
  const tls = await ensureNodeCertificate({
    dir: flags.certs,
    role: 'client',
    id: flags.as ?? defaultClient(flags.certs),
  });
  const logger = createLogger({ level: flags.logLevel, base: { role: 'client' } });
  return { ...config, directors: flags.connect, tls, logger };
}

/** The operator may do everything. Machines without its certificate can still do what clients may. */
function defaultClient(certs: string): string {
  const isThere = (file: string): boolean => canRead(join(certs, file));
  return isThere(`${OPERATOR}.key`) || isThere('ca.key') || !isThere('client.key') ? OPERATOR : 'client';
}

function canRead(file: string): boolean {
  try {
    accessSync(file, constants.R_OK);
    return true;
  } catch {
    return false;
  }
}

function withHint(error: unknown): unknown {
  if (!(error instanceof RpcError) || error.reason !== 'CONNECT_FAILED') return error;
  const hint =
    'start a cluster with `flotilla up`, or give its address with --connect and its certificates with --certs';
  return RpcError.of('CONNECT_FAILED', `${error.message}; ${hint}`, { cause: error });
}

/** Asks all directors about themselves, and all nodes what they do. Without an answer, the lists of nodes are empty. */
export async function surveyCluster(directors: DirectorClient) {
  const survey = await askDirectors(directors, GRACE_MS.all);
  const members = await directors.members({ timeoutMs: MEMBERS_MS }).catch(() => []);
  return { survey, members, reports: await directors.reports(members, { timeoutMs: MEMBERS_MS }) };
}

/** Runs `use` with the administration of the cluster, at any director that answers. */
export async function withAdmin<T>(flags: ConnectFlags, use: (admin: ClusterAdmin) => Promise<T>): Promise<T> {
  return await withDirectors(flags, async (client) => {
    const { address } = directorFor(await askDirectors(client, GRACE_MS.any), undefined);
    return await use(client.admin(address));
  });
}

export const CONNECT_TIMEOUT_MS = 5_000;
/** The options of an administrative request whose command has no flag for a timeout. */
export const ADMIN_TIMEOUT = { timeoutMs: 10_000 };
const MEMBERS_MS = 2_000;
