import { availableParallelism } from 'node:os';
import { cgroupCores, type ReadFile } from '../../system/index.js';

/**
 * The number of cores that the process can keep busy: those that it may run on, or the CPU limit of its container or
 * service, rounded up. `availableParallelism` rounds the limit of cgroup v2 down, and misses that of v1.
 */
export function usableCores(cores = availableParallelism(), read?: ReadFile): number {
  const limit = cgroupCores(read);
  return cores < Math.floor(limit) ? cores : Math.ceil(limit);
}
