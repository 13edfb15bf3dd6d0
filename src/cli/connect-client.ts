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
 * Runs `use` with a client of the `--connect` cluster, then closes the client. It authenticates with the `--as`
 * certificate from the `--certs` directory.
 *
 * @throws everything that `ClusterClient.connect`, `ensureNodeCertificate` and `use` throw; `CONNECT_FAILED` includes a
 *   hint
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
 * Runs `use` with a client of the `--connect` directors, then closes the client. Works without a leader.
 *
 * @throws everything that `use` throws; `CONNECT_FAILED` includes a hint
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

/** Prefers the operator, which has all permissions. Machines without its certificate fall back to `client`. */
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

/** Collects the status of all directors and the activity of all nodes. The node lists are empty if that query fails. */
export async function surveyCluster(directors: DirectorClient) {
  const survey = await askDirectors(directors, GRACE_MS.all);
  const members = await directors.members({ timeoutMs: MEMBERS_MS }).catch(() => []);
  return { survey, members, reports: await directors.reports(members, { timeoutMs: MEMBERS_MS }) };
}

/** Runs `use` with a `ClusterAdmin` for any director that answers. */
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
