export {
  type ActorCaller,
  type ActorMethods,
  type ActorType,
  type ActorTypeOptions,
  defineActor,
  type KeyedInput,
} from './define-actor.js';
export { SHARDS, shardOfKey } from './shard-of-key.js';
