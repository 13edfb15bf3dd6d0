import { availableParallelism } from 'node:os';
import { cgroupCores, type ReadFile } from '../../system/index.js';

/**
 * The number of cores that the process can keep busy: those that it may run on, or the CPU limit of its container or
 * service, rounded up. In Node.js 20, `availableParallelism` ignores that limit.
 */
export function usableCores(cores = availableParallelism(), read?: ReadFile): number {
  return Math.ceil(Math.min(cores, cgroupCores(read)));
}
