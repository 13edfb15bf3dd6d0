export type { OwnedPartition, PartitionHandlers, PartitionOptions } from './api.js';
export {
  type AllPartitions,
  definePartitioned,
  type PartitionCaller,
  type PartitionedService,
  type PartitionedServiceOptions,
  type PartitionResult,
  type PartitionTarget,
} from './definition.js';
export { implementPartitioned } from './implement-partitioned.js';
export { listPartitionedServices, type PartitionsStatus } from './inspect.js';
