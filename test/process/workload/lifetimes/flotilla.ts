/**
 * The `flotilla` command, with short values for the lifetimes that only the API can set. It prints `uses KIND DIGEST` once
 * for each key that its node uses.
 */
import { createHash } from 'node:crypto';
import { Director, Worker } from '../../../../src/index.js';
import { EndpointCredentials } from '../../../../src/transport/tls/credentials.js';
import { LIFETIMES } from './lifetimes.js';

const { reloadIntervalMs, ticketRotationMs } = LIFETIMES;
const reported = new Set<string>();

function report(kind: 'ticket-key' | 'gossip-key', key: Uint8Array): void {
  const line = `uses ${kind} ${createHash('sha256').update(key).digest('hex')}`;
  if (!reported.has(line)) console.log(line);
  reported.add(line);
}

/** Reports a key when it is the only one, so a rotation counts only after the old key has been removed. */
async function reportGossipKeys(node: Director | Worker): Promise<void> {
  const gossip = await node.membership();
  setInterval(() => {
    const keys = gossip?.keyring.keys() ?? [];
    if (keys.length === 1) report('gossip-key', keys[0]!);
  }, 100).unref();
}

const startDirector = Director.start.bind(Director);
Director.start = async (options) => {
  const director = await startDirector({ ...options, ticketRotationMs, tls: { ...options.tls, reloadIntervalMs } });
  void reportGossipKeys(director);
  return director;
};

const startWorker = Worker.startWith.bind(Worker);
Worker.startWith = async (options, probes) => {
  const worker = await startWorker({ ...options, tls: { ...options.tls, reloadIntervalMs } }, probes);
  void reportGossipKeys(worker);
  return worker;
};

const { setTicketKey } = EndpointCredentials.prototype;
EndpointCredentials.prototype.setTicketKey = function (key) {
  setTicketKey.call(this, key);
  report('ticket-key', key);
};

await import('../../../../src/cli/main.js');
