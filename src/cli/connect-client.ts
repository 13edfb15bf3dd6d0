import { accessSync, constants } from 'node:fs';
import { join } from 'node:path';
import { OPERATOR } from '../access/index.js';
import {
  askDirectors,
  type ClusterAdmin,
  type DirectorClient,
  directorFor,
  GRACE_MS,
  noDirectorAnswered,
} from '../admin/index.js';
import { ensureNodeCertificate } from '../certs/index.js';
import { ClusterClient, type ClusterClientOptions, connectDirectors } from '../client/index.js';
import { type Options, parseClientOptions } from '../config/index.js';
import type { Metadata } from '../metadata/index.js';
import type { WorkerMethod, WorkerRecord } from '../registry/index.js';
import { answerTimeoutMs, type ConnectAttempt, waitForDirector } from './connect-timeout.js';
import { type ConnectFlags, optionsOf } from './input/shared-options.js';
import { createLogger } from './serving/logging.js';

/**
 * Runs `use` with a client of the `--connect` cluster, then closes the client. It authenticates with the `--as`
 * certificate from the `--certs` directory.
 *
 * @throws everything that `ClusterClient.connect`, `ensureNodeCertificate` and `use` throw; `CONNECT_FAILED` includes
 *   advice
 */
export async function withClient<T>(
  flags: ConnectFlags,
  options: Partial<ClusterClientOptions>,
  use: (client: ClusterClient) => Promise<T>,
): Promise<T> {
  const common = await optionsFor(flags);
  const client = await waitForDirector(flags, ({ timeoutMs, isPatient }) => {
    // The other timeouts stay as they are, because they also detect dead workers.
    const patient = isPatient ? { transport: patientOptions(common, timeoutMs).transport } : {};
    return ClusterClient.connect({ ...common, ...patient, connectTimeoutMs: timeoutMs, ...options });
  });
  try {
    return await use(client);
  } finally {
    await client.close();
  }
}

/**
 * Runs `use` with a client of the `--connect` directors once one of them has answered, then closes the client. Works
 * without a leader.
 *
 * @param use gets the timeout for a request that needs the answer of only one director
 * @param firstMs see `WaitOptions`
 * @throws RpcError `CONNECT_FAILED`, which includes advice, `UNAUTHENTICATED`, and everything that `use` throws
 */
export async function withDirectors<T>(
  flags: ConnectFlags,
  use: (directors: DirectorClient, timeoutMs: number) => Promise<T>,
  firstMs?: number,
): Promise<T> {
  const common = await optionsFor(flags);
  const connect = async ({ timeoutMs, isPatient }: ConnectAttempt): Promise<DirectorClient> => {
    const directors = await connectDirectors({ ...common, ...(isPatient ? patientOptions(common, timeoutMs) : {}) });
    try {
      await directors.waitForAny(timeoutMs);
      return directors;
    } catch (error) {
      await directors.close();
      throw noDirectorAnswered(error, flags.connect);
    }
  };
  const directors = await waitForDirector(flags, connect, { firstMs });
  try {
    return await use(directors, answerTimeoutMs(flags));
  } finally {
    await directors.close();
  }
}

/**
 * Runs `use` with the cluster's key-value store. Even where nothing listens, it waits as long as for a request, because
 * the director may be restarting. `kv watch` has no `--timeout`, and waits for a day.
 */
export async function withMetadata<T>(flags: ConnectFlags, use: (metadata: Metadata) => Promise<T>): Promise<T> {
  const checked = async (directors: DirectorClient): Promise<T> => {
    await checkOneCluster(directors, flags);
    return await use(directors.metadata);
  };
  return await withDirectors(flags, checked, flags.timeout ?? DAY_MS);
}

/** Raises the options that would give up on a slow director before `timeoutMs`. */
function patientOptions({ transport, rpc, reconnect }: Options, timeoutMs: number) {
  const settings = parseClientOptions({ transport, rpc, reconnect });
  const handshakeTimeoutMs = Math.max(settings.transport.handshakeTimeoutMs, Math.min(timeoutMs, HANDSHAKE_MS_MAX));
  // A silent handshake is replaced after this time at most.
  const maxMs = Math.max(settings.reconnect.maxMs, Math.min(timeoutMs, RECONNECT_MS_MAX));
  return {
    transport: { ...transport, handshakeTimeoutMs },
    rpc: { ...rpc, silenceMs: Math.max(settings.rpc.silenceMs, timeoutMs) },
    reconnect: { ...reconnect, maxMs },
  };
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

/** For commands that take the first answer. @throws RpcError `CLUSTER_MISMATCH`, and as `askDirectors` */
export async function checkOneCluster(directors: DirectorClient, flags: ConnectFlags): Promise<void> {
  if (flags.connect.length === 1) return;
  directorFor(await askDirectors(directors, GRACE_MS.any, answerTimeoutMs(flags)), undefined);
}

/** Runs `use` with a `ClusterAdmin` for any director that answers, if possible not `avoided`. */
export async function withAdmin<T>(
  flags: ConnectFlags,
  use: (admin: ClusterAdmin) => Promise<T>,
  avoided?: string,
): Promise<T> {
  return await withDirectors(flags, async (client, timeoutMs) => {
    const { address } = directorFor(await askDirectors(client, GRACE_MS.any, timeoutMs), avoided);
    return await use(client.admin(address));
  });
}

/** The options of an administrative request whose command has no flag for a timeout. */
export const ADMIN_TIMEOUT = { timeoutMs: 10_000 };
const DAY_MS = 86_400_000;
/** The largest valid `transport.handshakeTimeoutMs`. */
const HANDSHAKE_MS_MAX = 60_000;
/** This is also how late a director that starts meanwhile may be noticed. */
const RECONNECT_MS_MAX = 15_000;
