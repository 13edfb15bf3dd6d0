export { ActorState, type NextState } from './actor-state.js';
export { copyOf } from './checkpoint.js';
export { StateWarnings } from './warnings.js';
