import type { ClusterClient } from '../../../src/index.js';
import { marker, type Tenant } from './markers.js';

type Gateway = (request: Request) => Promise<Response>;

/** A tenant, with a client that has its certificate and an account at the shared gateway. */
export class Party {
  readonly name: Tenant;
  readonly client: ClusterClient;
  /** Every result and error that has reached the tenant since the list was last emptied. */
  readonly received: unknown[] = [];
  private readonly gateway: Gateway;

  constructor(name: Tenant, client: ClusterClient, gateway: Gateway) {
    this.name = name;
    this.client = client;
    this.gateway = gateway;
  }

  get input(): string {
    return marker(this.name, 'input');
  }

  /** The options of its calls and jobs. */
  get options(): { fairnessKey: string; filter: string } {
    return { fairnessKey: marker(this.name, 'key'), filter: `${this.name}-route=${marker(this.name, 'route')}` };
  }

  /** Resolves to the result or the error of `action`, and records it. */
  async attempt(action: () => unknown): Promise<unknown> {
    const outcome = await Promise.resolve()
      .then(action)
      .catch((error: unknown) => error);
    this.received.push(outcome);
    return outcome;
  }

  async http(method: string, path: string, body?: unknown, headers: object = {}) {
    const authorization = `Bearer ${marker(this.name, 'token')}`;
    const init = { method, headers: { authorization, 'content-type': 'application/json', ...headers } };
    const request = new Request(`http://localhost${path}`, { ...init, body: JSON.stringify(body) ?? null });
    const response = await this.gateway(request);
    const reply = { status: response.status, headers: [...response.headers], text: await response.text() };
    this.received.push(reply);
    return reply;
  }
}
