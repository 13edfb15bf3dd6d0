import { LIMITS } from '../base/index.js';
import type { AnyMethod } from './service.js';

/** What is wrong with a `bufferBytesMax`. Servers and clients check it instead of `defineService`, which browsers load. */
export function bufferLimitProblem(method: string, { kind, bufferBytesMax: bytes }: AnyMethod): string | undefined {
  if (bytes === undefined) return undefined;
  const isInRange = Number.isInteger(bytes) && bytes > 0 && bytes <= LIMITS.bufferedUploadBytesMax;
  if (kind === 'clientStream' && isInRange) return undefined;
  return `bufferBytesMax of ${method} needs a client stream and an integer from 1 to ${LIMITS.bufferedUploadBytesMax}`;
}
