export type { Actor, ActorHandlers, ActorOptions, ActorView } from './api.js';
export {
  type ActorCaller,
  type ActorMethods,
  type ActorType,
  type ActorTypeOptions,
  defineActor,
  type KeyedInput,
} from './definition/index.js';
export { implementActor } from './implement-actor.js';
export type { ActorStore } from './store.js';
