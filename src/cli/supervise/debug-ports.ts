import { basename } from 'node:path';
import { escapeText, formatAddress, isLoopback, parseAddress, type SocketAddress } from '../../base/index.js';
import { parseInspectorLine } from '../../worker/index.js';
import { CommandFailure, systemCode } from '../failure.js';
import { printError } from '../output/print.js';
import { InspectorRelay } from './inspector-relay.js';
import type { ProcessDebugging } from './local-cluster.js';

/** The consecutive ports of `up --inspect`: one for each worker, then one for each pool of processes. */
export class DebugPorts {
  private readonly first: SocketAddress;
  /** By worker id, which for a pool is followed by its module. */
  private readonly relays = new Map<string, InspectorRelay>();

  private constructor(first: SocketAddress) {
    this.first = first;
  }

  /** @throws CommandFailure when the port of a worker cannot be bound */
  static async open(first: string, workerIds: readonly string[]): Promise<DebugPorts> {
    const ports = new DebugPorts(parseAddress(first));
    for (const id of workerIds) {
      const { relay, address } = ports.add(id);
      try {
        printError(`flotilla: debug worker ${id} at ${await relay.listen(address)}`);
      } catch (error) {
        const problem = `${formatAddress(address)} cannot be bound (${systemCode(error)})`;
        throw new CommandFailure(`--inspect: ${problem}; choose another port with --inspect PORT`);
      }
    }
    if (!isLoopback(ports.first.host)) {
      printError(`flotilla: warning: anyone who can reach --inspect ${first} can run code on this machine`);
    }
    return ports;
  }

  /** Connects the ports of `id` to a new worker. */
  forWorker(id: string): ProcessDebugging {
    const worker: ProcessDebugging = {
      // Node.js would print the port behind the relay.
      nodeOptions: '--enable-source-maps --inspect-publish-uid=http',
      takeLine: (line) => {
        const parsed = parseInspectorLine(line);
        if (parsed === undefined) return false;
        const relay = parsed.module === undefined ? this.relays.get(id) : this.relayOfPool(id, parsed.module);
        relay?.set(worker, parsed.port);
        return true;
      },
      detach: () => {
        for (const relay of this.relays.values()) relay.delete(worker);
      },
    };
    return worker;
  }

  private relayOfPool(id: string, module: string): InspectorRelay {
    const key = `${id} ${module}`;
    const known = this.relays.get(key);
    if (known !== undefined) return known;
    const { relay, address } = this.add(key);
    const name = `${escapeText(basename(module))} of worker ${id}`;
    relay
      .listen(address)
      // The user has not chosen this port, and the cluster is already running.
      .catch(() => relay.listen({ host: address.host, port: 0 }))
      .then(
        (at) => printError(`flotilla: debug ${name} at ${at}`),
        (error: unknown) => printError(`flotilla: ${name} cannot be debugged (${systemCode(error)})`),
      );
    return relay;
  }

  private add(key: string): { readonly relay: InspectorRelay; readonly address: SocketAddress } {
    const { host, port } = this.first;
    const address = { host, port: port === 0 ? 0 : port + this.relays.size };
    const relay = new InspectorRelay();
    this.relays.set(key, relay);
    return { relay, address };
  }
}
