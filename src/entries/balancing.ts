/** The export `flotilla-rpc/balancing`: custom load-balancing strategies, and the worker registry without a client. */
export {
  type Candidate,
  connectWorkerRegistry,
  type DirectoryOptions,
  eligible,
  type PickContext,
  parseFilter,
  type SelectOptions,
  type Strategy,
  type Usability,
  WorkerRegistry,
} from '../client/index.js';
export { STRATEGY_NAMES } from '../config/index.js';
export type { WorkerChange } from '../registry/index.js';
