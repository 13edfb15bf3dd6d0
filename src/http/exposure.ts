import { FlotillaError, isRecord } from '../base/index.js';
import type { ClusterClient } from '../client/index.js';
import { INTERNAL_PREFIX, type MethodRef, methodRef, type Service } from '../rpc/index.js';
import { Rejection } from './errors.js';

/**
 * An entry of a gateway's list: a service, an actor type, or a name such as `text.count` or `text.*`. A method listed
 * by name has the kind that the workers advertise.
 */
export type Exposed = Service | string;

/** The methods that a gateway exposes. */
export class Exposure {
  private readonly client: ClusterClient;
  private readonly methods = new Map<string, MethodRef>();
  private readonly names = new Set<string>();

  /** @throws FlotillaError `OPTION_INVALID` */
  constructor(client: ClusterClient, entries: readonly Exposed[]) {
    this.client = client;
    for (const entry of entries) {
      if (typeof entry === 'string') this.addName(entry);
      else this.addService(entry);
    }
  }

  /** @throws RpcError `METHOD_UNKNOWN`, whether or not workers serve a method that is not listed; `NO_WORKER` */
  find(service: string, method: string): MethodRef {
    const name = `${service}.${method}`;
    const defined = this.methods.get(name);
    if (defined !== undefined) return defined;
    if (this.names.has(name) || this.names.has(`${service}.*`)) {
      let isServed = false;
      for (const { methods } of this.client.workers()) {
        const found = methods.find((each) => each.name === name);
        if (found !== undefined) return { name, definition: { kind: found.kind, idempotent: found.idempotent } };
        isServed ||= methods.some((each) => each.name.startsWith(`${service}.`));
      }
      if (!isServed) throw new Rejection('NO_WORKER', `no worker serves ${service}`);
    }
    throw new Rejection('METHOD_UNKNOWN', `the gateway exposes no method ${name}`, 404);
  }

  private addName(name: string): void {
    if (!/^(?:\w+\.)+(?:\w+|\*)$/.test(name)) throw invalid(`has "${name}"; write SERVICE.METHOD or SERVICE.*`);
    this.names.add(checkPublic(name));
  }

  private addService(service: Service): void {
    if (typeof service?.name !== 'string' || !isRecord(service.methods)) {
      throw invalid('has an entry that is neither the definition of a service nor a name');
    }
    for (const method of Object.keys(service.methods)) {
      const ref = methodRef(service, method);
      this.methods.set(checkPublic(ref.name), ref);
    }
  }
}

function checkPublic(name: string): string {
  if (name.startsWith(INTERNAL_PREFIX)) throw invalid(`has ${name}, which is internal and cannot be exposed`);
  return name;
}

function invalid(what: string): FlotillaError {
  return new FlotillaError('OPTION_INVALID', `the list of services ${what}`);
}
