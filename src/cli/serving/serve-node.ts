import { setTimeout } from 'node:timers/promises';
import { type FlotillaError, formatAddress, type Logger, type SocketAddress } from '../../base/index.js';
import { bufferAllOutput, startWatchdog } from '../../system/index.js';
import { EXIT_OK } from '../failure.js';
import type { ServingFlags } from '../input/shared-options.js';
import { print } from '../output/print.js';
import type { SwitchableLogger } from './logging.js';
import { readyLine } from './ready-line.js';
import { parentRequest, StopRequest } from './stop-request.js';

/** A running director or worker. */
export interface ServingNode {
  readonly id: string;
  readonly httpAddress: string | undefined;
  readonly address: SocketAddress;
  /** Resolves with the cause when the node stops after a fatal error. The node is closed by then. */
  readonly failed?: Promise<FlotillaError>;
  /** A short reason why the node cannot serve; `undefined` while it can. */
  notReady(): string | undefined;
  drain(options: { readonly timeoutMs: number }): Promise<boolean>;
  close(): Promise<void>;
}

export interface ServeOptions<Node extends ServingNode> {
  readonly role: 'director' | 'worker';
  readonly flags: ServingFlags;
  readonly logger: SwitchableLogger;
  /** The result of `parentRequest`, if the caller has already called it. */
  readonly parent?: Promise<string> | undefined;
  readonly start: () => Promise<Node>;
  /** Additional fields of the ready line. */
  readonly ready?: (node: Node) => Readonly<Record<string, string>>;
}

/**
 * Runs a node until a stop is requested, then drains it. Also starts the watchdog, and prints the ready line when the
 * node can serve. Resolves to the exit code.
 *
 * @throws everything that `start` throws, and the FlotillaError that stopped the node
 */
export async function serveNode<Node extends ServingNode>(options: ServeOptions<Node>): Promise<number> {
  const { flags, logger } = options;
  bufferAllOutput();
  switchLevelOnSignal(logger);
  if (flags.watchdog > 0) {
    const onFailure = (error: Error): void =>
      logger.warn({ error }, 'the watchdog is not running: a blocked event loop will not be noticed');
    startWatchdog({ stallMs: flags.watchdog * 1_000, onFailure });
  }
  const stop = new StopRequest({ parent: options.parent ?? parentRequest(flags) });
  const starting = options.start();
  const node = await Promise.race([starting, stop.requested]);
  if (typeof node === 'string') {
    // The process is about to end, so the outcome of the start does not matter any more.
    starting.catch(() => undefined);
    return EXIT_OK;
  }
  const ending = new AbortController();
  try {
    const ended = Promise.race([stop.requested, ...(node.failed === undefined ? [] : [node.failed])]);
    await Promise.race([ended, untilReady(node, logger, ending.signal)]);
    if (node.notReady() === undefined) announce(options, node);
    const cause = await ended;
    if (typeof cause !== 'string') throw cause;
    logger.info({ cause }, 'draining');
    const idle = await node.drain({ timeoutMs: flags.drainTimeout });
    if (idle) logger.info({}, 'drained');
    return EXIT_OK;
  } finally {
    ending.abort();
    await node.close();
  }
}

/** SIGUSR2 toggles debug logging. Windows has no such signal. */
function switchLevelOnSignal(logger: SwitchableLogger): void {
  if (process.platform === 'win32') return;
  process.on('SIGUSR2', () => {
    const level = logger.switchLevel();
    if (level === undefined) logger.warn({}, 'SIGUSR2 is ignored: the logger of --setup has its own level');
    else logger.warn({}, `the log level is now ${level}`);
  });
}

/** Waits until the node can serve, and periodically logs why it cannot. */
async function untilReady(node: ServingNode, logger: Logger, signal: AbortSignal): Promise<void> {
  for (let waitedMs = 0; !signal.aborted; waitedMs += READY_POLL_MS) {
    const why = node.notReady();
    if (why === undefined) return;
    if (waitedMs % READY_LOG_MS === READY_POLL_MS) logger.warn({ why }, 'not ready yet');
    await setTimeout(READY_POLL_MS, undefined, { signal }).catch(() => undefined);
  }
}

function announce<Node extends ServingNode>({ role, ready }: ServeOptions<Node>, node: Node): void {
  const address = formatAddress(node.address);
  const http = node.httpAddress === undefined ? {} : { http: node.httpAddress };
  print(readyLine({ role, id: node.id, address, ...http, ...ready?.(node) }));
}

const READY_POLL_MS = 50;
const READY_LOG_MS = 10_000;
