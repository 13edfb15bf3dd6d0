import type { Metadata } from '../metadata/index.js';
import { listServices, Owners } from '../shards/index.js';
import { SHARDS, shardOfKey } from './definition/index.js';
import type { ActorFields } from './needs.js';
import { ACTORS_PREFIX, decodeState } from './store.js';

/** An actor type that has workers or stored state. */
export interface ActorTypeStatus {
  readonly name: string;
  /** The number of states in the key-value store. Those in a custom `store` are not counted. */
  readonly storedActors: number;
  /** Calls to these shards wait for an owner. */
  readonly unownedShards: number;
  readonly owners: readonly ActorOwner[];
}

/** A worker that serves an actor type. */
export interface ActorOwner {
  readonly worker: string;
  readonly shards: number;
  /** The state version of its code. */
  readonly version: number;
  readonly isDraining: boolean;
}

/** Where an actor belongs, and what it has saved. */
export interface ActorStatus {
  readonly type: string;
  readonly key: string;
  readonly shard: number;
  readonly owner: string | undefined;
  /** Its last save, not migrated; `undefined` if the key-value store has none. */
  readonly stored: { readonly version: number; readonly sizeBytes: number; readonly state: unknown } | undefined;
}

/**
 * Lists the actor types with their owners. It needs the permission `read:flotilla/actors/*`.
 *
 * @throws RpcError as `Metadata.range`; FlotillaError `FORMAT_UNSUPPORTED`
 */
export async function listActorTypes(metadata: Metadata): Promise<ActorTypeStatus[]> {
  const types: ActorTypeStatus[] = [];
  for await (const name of listServices(metadata, ACTORS_PREFIX)) types.push(await inspectActorType(metadata, name));
  return types;
}

/** Like {@link listActorTypes} for one type, with the permission for its keys only. An unknown type has no owners. */
export async function inspectActorType(metadata: Metadata, name: string): Promise<ActorTypeStatus> {
  const owners = await readOwners(metadata, name);
  return {
    name,
    storedActors: await metadata.count({ prefix: `${ACTORS_PREFIX}${name}/state/` }),
    unownedShards: SHARDS - owners.claims.size,
    owners: owners.holders().map(({ worker, shards, version = 1, isMember }) => ({
      worker,
      shards: shards.length,
      version,
      isDraining: !isMember,
    })),
  };
}

/**
 * Reads the owner and the saved state of an actor without activating it.
 *
 * @throws RpcError as `Metadata.get`, `MESSAGE_UNDECODABLE`; FlotillaError `FORMAT_UNSUPPORTED`
 */
export async function inspectActor(metadata: Metadata, type: string, key: string): Promise<ActorStatus> {
  const shard = shardOfKey(key);
  const owner = (await readOwners(metadata, type)).claims.get(shard)?.worker;
  const bytes = (await metadata.get(`${ACTORS_PREFIX}${type}/state/${key}`))?.value;
  return { type, key, shard, owner, stored: bytes && { sizeBytes: bytes.length, ...decodeState(bytes) } };
}

function readOwners(metadata: Metadata, type: string): Promise<Owners<ActorFields>> {
  return new Owners<ActorFields>(`${ACTORS_PREFIX}${type}/`, SHARDS).read(metadata);
}
