/**
 * One director or worker in a separate process, for fault injection. Its argument is a `NodePlan` as JSON. It runs like
 * `flotilla director` and `flotilla worker`, except that others reach it through proxies and a director can have a disk
 * that loses power. Once it is ready, it sends `Ready` to its parent and answers one request at a time.
 */
import { openSync, writeSync } from 'node:fs';
import { createLogger } from '../../../src/cli/serving/logging.js';
import { serveNode } from '../../../src/cli/serving/serve-node.js';
import { directorDependencies } from '../../../src/director/dependencies.js';
import { Director } from '../../../src/director/director.js';
import { openDiskStorage } from '../../../src/director/open-storage.js';
import { checkOptions as checkDirector } from '../../../src/director/options.js';
import type { DirectorOptions, WorkerOptions } from '../../../src/index.js';
import { type NodeOptions, type NodeRuntime, openNode } from '../../../src/node/index.js';
import { checkOptions as checkWorker } from '../../../src/worker/options.js';
import { Worker } from '../../../src/worker/worker.js';
import { TestDisk } from './disk/test-disk.js';
import { workerServices } from './use/services.js';

/** What the process runs. */
export interface NodePlan {
  readonly role: 'director' | 'worker';
  readonly id: string;
  /** The port through which others reach the node's socket for bulk traffic. */
  readonly bulkProxyPort: number;
  readonly options: DirectorOptions | Omit<WorkerOptions, 'services' | 'join'>;
  /** How many bytes the files of a director may still grow by. */
  readonly freeBytes?: number | undefined;
  /** The file to which a worker writes the calls and jobs that it executes. */
  readonly executedFile: string;
}

export interface Ready {
  readonly type: 'ready';
  /** Identifies a worker's process in the registry. */
  readonly instance: string | undefined;
}

export type Question =
  | { readonly type: 'state' }
  | { readonly type: 'lie' }
  | { readonly type: 'freeSpace'; readonly bytes: number | undefined };

/** The status that a director reports. */
export interface DirectorState {
  readonly appliedIndex: number;
  readonly hash: string;
  readonly isLeader: boolean;
  readonly workers: readonly string[];
  /** How many clients follow its list of workers. */
  readonly watchers: number;
}

const plan = JSON.parse(process.argv[2] ?? '') as NodePlan;
const { role, id } = plan;
const logger = createLogger({ level: 'info', base: { role, id } });
let disk: TestDisk | undefined;

async function startDirector(): Promise<Director> {
  const options = plan.options as DirectorOptions;
  const { dataDir = '' } = options;
  const checked = checkDirector({ ...options, logger });
  const runtime = await openSockets(checked.node);
  const opened = new TestDisk(dataDir);
  disk = opened;
  opened.setFreeSpace(plan.freeBytes);
  const directory = (name: string) => opened.directory(name);
  const storage = await openDiskStorage({ directory }, runtime, checked.settings.raft.persistence.segmentBytes);
  const director = Director.assemble(await directorDependencies(checked, runtime, storage));
  process.on('message', (question: Question) => process.send?.(answer(director, question)));
  await director.begin();
  return director;
}

async function startWorker(): Promise<Worker> {
  const executed = openSync(plan.executedFile, 'a');
  // Written synchronously, so that it survives a crash.
  const services = workerServices((what) => writeSync(executed, `${what}\n`));
  const checked = checkWorker({ ...(plan.options as WorkerOptions), services, logger });
  const worker = Worker.assemble(checked, await openSockets(checked.node));
  await worker.ready(Number.POSITIVE_INFINITY);
  return worker;
}

/** Opens the node's sockets. For bulk traffic, it advertises the port of a proxy instead of its own. */
async function openSockets(options: NodeOptions): Promise<NodeRuntime> {
  const runtime = await openNode(options);
  const { bulkEndpoint } = runtime;
  if (bulkEndpoint === undefined) return runtime;
  const address = { ...bulkEndpoint.address, port: plan.bulkProxyPort };
  const proxied = new Proxy(bulkEndpoint, {
    get(endpoint, name) {
      const value: unknown = name === 'address' ? address : Reflect.get(endpoint, name, endpoint);
      return typeof value === 'function' ? value.bind(endpoint) : value;
    },
    set: (endpoint, name, value) => Reflect.set(endpoint, name, value, endpoint),
  });
  return { ...runtime, bulkEndpoint: proxied };
}

function answer(director: Director, question: Question): DirectorState | 'done' {
  if (question.type === 'lie') {
    disk?.startLying();
    return 'done';
  }
  if (question.type === 'freeSpace') {
    disk?.setFreeSpace(question.bytes);
    return 'done';
  }
  const { groups, registry } = director.status();
  return {
    ...director.metadataHash(),
    isLeader: groups[0]?.role === 'leader',
    workers: director.workers().map((worker) => worker.id),
    watchers: registry.watchers,
  };
}

const flags = { certs: '', logLevel: 'info', watchdog: 10, drainTimeout: 10_000, exitWithParent: true };
const start = async (): Promise<Director | Worker> => {
  const node = await (role === 'director' ? startDirector() : startWorker());
  process.send?.({ type: 'ready', instance: node instanceof Worker ? node.instance : undefined } satisfies Ready);
  return node;
};
try {
  process.exitCode = await serveNode({ role, flags, logger, start });
} catch (error) {
  logger.error({ error }, 'the node has ended');
  process.exitCode = 1;
}
process.exit();
