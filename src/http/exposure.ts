import { FlotillaError, isRecord } from '../base/index.js';
import type { ClusterClient } from '../client/index.js';
import { earlierNamesOf, INTERNAL_PREFIX, type MethodRef, methodRef, type Service } from '../rpc/index.js';
import { systemClock } from '../system/index.js';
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
  /** The methods listed by name as they were last advertised, so that calls can wait while there are no workers. */
  private readonly lastSeen = new Map<string, MethodRef>();
  private readonly missingSinceMs = new Map<string, number>();
  /** The current names of the defined methods, by earlier name. */
  private readonly currentNames = new Map<string, string>();

  /** @throws FlotillaError `OPTION_INVALID` */
  constructor(client: ClusterClient, entries: readonly Exposed[]) {
    this.client = client;
    for (const entry of entries) {
      if (typeof entry === 'string') this.addName(entry);
      else this.addService(entry);
    }
    for (const ref of [...this.methods.values()]) this.addEarlierNames(ref);
  }

  /** @throws RpcError `METHOD_UNKNOWN`, whether or not workers serve a method that is not listed; `NO_WORKER` */
  find(service: string, method: string): MethodRef {
    const name = `${service}.${method}`;
    const isNamed = this.names.has(name) || this.names.has(`${service}.*`);
    const found =
      this.methods.get(name) ?? this.renamedByWorkers(name) ?? (isNamed ? this.advertised(service, name) : undefined);
    if (found === undefined) throw new Rejection('METHOD_UNKNOWN', `the gateway exposes no method ${name}`, 404);
    return found;
  }

  /** Resolves an earlier name of a defined method, so that it is no way around a check in `authenticate`. */
  currentName(name: string): string {
    return this.currentNames.get(name) ?? name;
  }

  /** Whether the gateway has the definition of a method, and not only its name. */
  isDefined(name: string): boolean {
    return this.methods.has(name);
  }

  /** The definition for the jobs of one name, without the earlier names under which they would also be looked up. */
  jobDefinitionOf(name: string): MethodRef['definition'] | undefined {
    const definition = this.methods.get(name)?.definition;
    return definition && { ...definition, earlierNames: [] };
  }

  /** Whether the list covers a method, even if no worker serves it. */
  has(name: string): boolean {
    return this.methods.has(name) || this.names.has(name) || this.names.has(name.replace(/\w+$/, '*'));
  }

  kindOf(name: string): MethodRef['definition']['kind'] | undefined {
    return (this.methods.get(name) ?? this.client.advertised(name))?.definition.kind;
  }

  /**
   * The exposed method of which `name` is an earlier name on all its workers. The call then uses the current name, so a worker
   * that makes a false claim cannot expose another worker's method.
   */
  private renamedByWorkers(name: string): MethodRef | undefined {
    if (this.names.size === 0 || this.names.has(name)) return undefined;
    let currentName: string | undefined;
    for (const { methods } of this.client.callableWorkers()) {
      const method = methods.find((each) => each.name === name);
      if (method === undefined) continue;
      if (method.currentName === undefined) return undefined;
      currentName = method.currentName;
    }
    if (currentName === undefined || !this.has(currentName)) return undefined;
    const dot = currentName.lastIndexOf('.');
    return this.methods.get(currentName) ?? this.advertised(currentName.slice(0, dot), currentName);
  }

  private advertised(service: string, name: string): MethodRef | undefined {
    // The client caches a route for each name, so names that HTTP clients make up must not reach it.
    const isKnown = this.lastSeen.has(name) || this.isServed((each) => each === name);
    const found = isKnown ? this.client.advertised(name) : undefined;
    if (found !== undefined) {
      this.missingSinceMs.delete(name);
      this.lastSeen.set(name, found);
      return found;
    }
    const isServed = this.isServed((each) => each.startsWith(`${service}.`));
    if (isServed && this.mayReturn(name)) throw new Rejection('NO_WORKER', `no worker serves ${name}`);
    if (isServed) return undefined;
    if (!this.lastSeen.has(name)) throw new Rejection('NO_WORKER', `no worker serves ${service}`);
    return this.lastSeen.get(name);
  }

  private isServed(matches: (method: string) => boolean): boolean {
    return this.client.callableWorkers().some(({ methods }) => methods.some(({ name }) => matches(name)));
  }

  /** During a deploy, the only worker with a new method may be restarting. */
  private mayReturn(name: string): boolean {
    if (!this.lastSeen.has(name)) return false;
    const sinceMs = this.missingSinceMs.getOrInsert(name, systemClock.nowMs());
    return systemClock.nowMs() - sinceMs < RESTART_MS_MAX;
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
      if (ref.definition.partitioning !== undefined)
        throw invalid(`has ${service.name}, but HTTP calls cannot name a partition; expose a service that calls it`);
      this.methods.set(checkPublic(ref.name), ref);
    }
  }

  /** A call keeps the name in its path, so that workers with the previous definition can serve it too. */
  private addEarlierNames(ref: MethodRef): void {
    for (const name of earlierNamesOf(ref)) {
      if (this.methods.has(name))
        throw invalid(`has ${name} both as an earlier name of ${ref.name} and for another method`);
      this.methods.set(name, { ...ref, name });
      this.currentNames.set(name, ref.name);
    }
  }
}

const RESTART_MS_MAX = 60_000;

function checkPublic(name: string): string {
  if (name.startsWith(INTERNAL_PREFIX)) throw invalid(`has ${name}, which is internal and cannot be exposed`);
  return name;
}

function invalid(what: string): FlotillaError {
  return new FlotillaError('OPTION_INVALID', `the list of services ${what}`);
}
