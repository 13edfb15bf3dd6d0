import { RpcError } from '../../base/index.js';

/** How much memory the metadata may use on one director. */
export interface MemoryBudget {
  readonly bytesMax: number;
  /** The part that may be on the JavaScript heap, which has a separate limit. */
  readonly heapBytesMax: number;
}

/** The memory that the metadata uses on one director. */
export interface MemoryUse {
  readonly bytes: number;
  /** Fraction of the budget in use. At 1 or more, the leader accepts only commands that free memory or renew leases. */
  readonly share: number;
}

export function memoryUse(
  { heapBytes, otherBytes }: { readonly heapBytes: number; readonly otherBytes: number },
  { bytesMax, heapBytesMax }: MemoryBudget,
): MemoryUse {
  const bytes = heapBytes + otherBytes;
  return { bytes, share: Math.max(bytes / bytesMax, heapBytes / heapBytesMax) };
}

export function memoryFull({ bytes, share }: MemoryUse): RpcError {
  const mebibytes = (of: number): number => Math.round(of / 2 ** 20);
  return RpcError.of(
    'KV_FULL',
    `the metadata takes ${mebibytes(bytes)} MiB of memory at the leader, and ${mebibytes(bytes / share)} MiB are allowed: delete keys, or raise metadata.memoryBytesMax`,
  );
}

/** No limit, for tests and read-only copies. */
export const NO_BUDGET: MemoryBudget = {
  bytesMax: Number.POSITIVE_INFINITY,
  heapBytesMax: Number.POSITIVE_INFINITY,
};
/** Fraction of the budget above which the memory of deleted values is freed more aggressively. */
export const PRESSURE_SHARE = 0.7;
