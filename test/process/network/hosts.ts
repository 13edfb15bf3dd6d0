import type { ChildProcess } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import type { Namespaces } from '../../support/namespaces.js';
import type { AgentMessage, Commands } from './host-agent.js';

/** The forms in which an address of a host can be written. `hostname` is 127.0.1.1 on the host itself, as on Debian. */
export type Form = 'any4' | 'any6' | 'loop4' | 'loop6' | 'ip4' | 'ip6' | 'name' | 'hostname';

/** A host in a namespace, with the process that runs its nodes. */
export class Host {
  readonly number: number;
  private readonly agent: ChildProcess;
  private readonly pending = new Map<number, PromiseWithResolvers<unknown>>();
  private readonly nodes = new Map<string, HostedNode>();
  private requests = 0;

  constructor(namespaces: Namespaces, number: number) {
    this.number = number;
    namespaces.add(number);
    this.agent = namespaces.fork(number, fileURLToPath(new URL('host-agent.js', import.meta.url)));
    this.agent.on('message', (message: AgentMessage) => {
      if ('warning' in message) this.nodes.get(message.key)?.onWarning(message.warning);
      else if (message.error === undefined) this.pending.get(message.id)?.resolve(message.result);
      else this.pending.get(message.id)?.reject(new Error(message.error));
    });
    // A failed test may still send requests after the end.
    this.agent.on('error', () => undefined);
    this.agent.on('exit', () => {
      for (const request of this.pending.values()) request.reject(new Error(`the process of host ${number} has ended`));
    });
  }

  address(form: Form, port: number): string {
    const n = this.number;
    const common = { any4: '0.0.0.0', any6: '[::]', loop4: '127.0.0.1', loop6: '[::1]' };
    const own = { ip4: `10.88.0.${n}`, ip6: `[fd88::${n}]`, name: `name${n}`, hostname: `hostname${n}` };
    return `${{ ...common, ...own }[form]}:${port}`;
  }

  /** The lines for this host in the hosts file of `viewer`. */
  namesSeenFrom(viewer: Host): string[] {
    const n = this.number;
    const hostname = viewer === this ? '127.0.1.1' : `10.88.0.${n}`;
    return [`10.88.0.${n} name${n}`, `fd88::${n} name${n}`, `${hostname} hostname${n}`];
  }

  /** Returns a handle for a node that is not started yet. */
  node(): HostedNode {
    const key = String(this.nodes.size);
    const node = new HostedNode((name, args) => {
      const request = Promise.withResolvers<unknown>();
      this.pending.set(++this.requests, request);
      this.agent.send({ id: this.requests, name, args: [key, ...args] });
      return request.promise;
    });
    this.nodes.set(key, node);
    return node;
  }
}

type Arguments<Name extends keyof Commands> = Parameters<Commands[Name]> extends [string, ...infer Rest] ? Rest : never;

export class HostedNode {
  /** The warnings that name an address option. */
  readonly warnings: string[] = [];
  private isClient = false;
  private readonly firstWarning = Promise.withResolvers<void>();
  private readonly request: (name: string, args: readonly unknown[]) => Promise<unknown>;

  constructor(request: HostedNode['request']) {
    this.request = request;
  }

  get warned(): Promise<void> {
    return this.firstWarning.promise;
  }

  do<Name extends keyof Commands>(name: Name, ...args: Arguments<Name>): Promise<unknown> {
    this.isClient ||= name === 'client';
    return this.request(name, args);
  }

  onWarning(text: string): void {
    if (!/\b(?:set|with|check) (?:listen|advertise)\b/.test(text)) return;
    // Directors and workers also gossip with the workers of other cells.
    if (!this.isClient && text.includes('"peerRole":"worker"')) return;
    this.warnings.push(text);
    this.firstWarning.resolve();
  }
}
