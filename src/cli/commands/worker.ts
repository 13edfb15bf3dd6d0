import { randomBytes } from 'node:crypto';
import { basename } from 'node:path';
import type { Command } from 'commander';
import { parseAddress } from '../../base/index.js';
import { ensureNodeCertificate, workerCertificateId } from '../../certs/index.js';
import { inspectWorker, isThreaded, Probes, Worker } from '../../worker/index.js';
import { EXIT_OK, type Finish } from '../failure.js';
import { address, addressList, httpAddress, reachableAddress, workerIdentifier } from '../input/flags.js';
import { addServiceFlags, type ServiceFlags } from '../input/service-flags.js';
import {
  addServingNode,
  HTTP_HELP,
  HTTP_TOKEN_HELP,
  type HttpFlags,
  httpOption,
  type NodeServingFlags,
  servingOptionsOf,
} from '../input/shared-options.js';
import { resumeThreads, withDebuggedPools } from '../serving/debugged-pools.js';
import { loadServices } from '../serving/load-services.js';
import { loadSetup, tearDown } from '../serving/load-setup.js';
import { auditFile, createLogger } from '../serving/logging.js';
import { serveNode } from '../serving/serve-node.js';
import { parentRequest } from '../serving/stop-request.js';

interface WorkerFlags extends NodeServingFlags, HttpFlags, ServiceFlags {
  readonly listen?: string;
  readonly join: readonly string[];
  readonly advertise?: string;
  readonly id?: string;
}

export function addWorker(program: Command, finish: Finish): void {
  const command = program
    .command('worker')
    .description('Run one worker. Workers serve methods and keep themselves registered with a director.')
    .option(
      '--listen <HOST:PORT>',
      'UDP address to listen on; port 0 picks a free port (default: a free port on all interfaces)',
      address,
    )
    .requiredOption(
      '--join <HOST:PORT,...>',
      'directors or workers of the cluster to join; one reachable address is enough',
      addressList,
    )
    .option(
      '--advertise <HOST:PORT>',
      'address at which other nodes reach it (default: the address it listens on, or the one that others see)',
      reachableAddress,
    )
    .option(
      '--id <ID>',
      'node id; workers that share the certificate thumbs.crt have ids such as thumbs-1, or thumbs-* for a random suffix (default: derived from the address, or random on a free port)',
      workerIdentifier,
    )
    .option('--http <HOST:PORT>', HTTP_HELP, httpAddress)
    .option('--http-token <FILE>', HTTP_TOKEN_HELP);
  addServingNode(addServiceFlags(command)).action((flags: WorkerFlags) => finish(runWorker(flags)));
}

async function runWorker(flags: WorkerFlags): Promise<number> {
  const { listen, join, certs, advertise, bulkPort, advertiseBulkPort } = flags;
  if (flags.debugged) inspectWorker();
  const chosen = flags.id ?? idFor(listen);
  const id = chosen.replace(/-\*$/, () => `-${randomBytes(4).toString('hex')}`);
  const options = servingOptionsOf(flags);
  const logger = createLogger({ level: flags.logLevel, base: { role: 'worker', id } });
  const http = httpOption(flags);
  // Loading a service can take arbitrarily long. Signals still have their default effect here, but the parent uses IPC.
  const parent = parentRequest(flags);
  const certificate = () =>
    ensureNodeCertificate({ dir: certs, role: 'worker', id: workerCertificateId(certs, chosen) });
  const probes = new Probes();
  let loadingFile = flags.setup ?? flags.service;
  probes.loading = () => loadingFile && `loading ${basename(loadingFile)}`;
  if (http !== undefined) await probes.open(http, await certificate(), logger);
  const stopRequests = parent === undefined ? [] : [parent];
  const setup = await Promise.race([loadSetup(flags.setup), ...stopRequests]);
  if (typeof setup === 'string') return EXIT_OK;
  if (setup.logger !== undefined) logger.redirect(setup.logger);
  try {
    loadingFile = flags.service;
    const loaded = await Promise.race([loadServices(flags), ...stopRequests]);
    if (typeof loaded === 'string') return EXIT_OK;
    const services = flags.debugged ? withDebuggedPools(loaded) : loaded;
    if (flags.debugged && services.some(isThreaded)) void parent?.then(resumeThreads);
    const tls = await certificate();
    const tags = { role: 'worker', ...flags.tags };
    const audit = flags.audit === undefined ? undefined : auditFile(flags.audit, logger);
    const own = { id, listen, bulkPort, advertiseBulkPort, advertise, join, tls, tags, services, logger, audit, http };
    const start = () => Worker.startWith({ ...options, ...own, interceptors: setup.interceptors }, probes);
    return await serveNode({ role: 'worker', flags, logger, parent, start });
  } finally {
    await tearDown(setup, logger);
  }
}

/**
 * The id of a worker without `--id`. At a fixed address it stays the same after a restart, and so does the certificate.
 */
function idFor(listen = '0.0.0.0:0'): string {
  const { host, port } = parseAddress(listen);
  if (port === 0) return `w-${randomBytes(4).toString('hex')}`;
  return `w-${host.replaceAll(/[^A-Za-z0-9.]/g, '-').slice(0, 50)}-${port}`;
}
