export {
  type Filter,
  parseFilter,
  parseWorkerFilter,
  requiredTags,
  type Tags,
  type WorkerFilter,
} from './balancing/filter.js';
export { type Candidate, eligible, type PickContext, type Strategy, type Usability } from './balancing/strategy.js';
export { type ServiceScatter, serviceScatter, type WorkerResult } from './calls/broadcast.js';
export { type Outcome, type Scatter, scatterOf, TargetCalls } from './calls/scatter.js';
export { ClusterClient } from './cluster-client.js';
export { connectWorkerRegistry } from './connect.js';
export { connectDirectors } from './connect-directors.js';
export { CHAIN_HEADER, ContextClient, chainOf } from './context-client.js';
export { type DrainOptions, drainTimeoutMs } from './drain.js';
export { NodeClient } from './node-client.js';
export type { ClusterClientOptions, DirectoryOptions } from './options.js';
export type { ClientStats, WorkerStats } from './stats.js';
export { type SelectOptions, WorkerRegistry } from './worker-registry.js';
export {
  newOutlierRecord,
  OutlierDetector,
  type OutlierOptions,
  type OutlierRecord,
} from './workers/outlier-detection.js';
