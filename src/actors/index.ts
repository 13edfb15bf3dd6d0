export type { Actor, ActorHandlers, ActorOptions, ActorView, StreamingActor } from './api.js';
export {
  type ActorCaller,
  type ActorMethods,
  type ActorType,
  type ActorTypeOptions,
  defineActor,
  type KeyedInput,
} from './definition/index.js';
export { implementActor } from './implement-actor.js';
export {
  type ActorOwner,
  type ActorStatus,
  type ActorTypeStatus,
  inspectActor,
  inspectActorType,
  listActorTypes,
} from './inspect.js';
export type { ActorStore } from './store.js';
