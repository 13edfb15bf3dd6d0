import { FlotillaError, type Reason, RpcError } from '../../../src/base/index.js';
import { CommandRejection } from '../../../src/metadata/protocol/rejection.js';

/** Returns what `decode` returns, or `undefined` if it rejects the input with one of its documented errors. */
export function decoded<T>(promised: readonly Reason[], decode: () => T): T | undefined {
  try {
    return decode();
  } catch (error) {
    if (promised.includes(reasonOf(error) as Reason)) return undefined;
    throw error;
  }
}

/** Like {@link decoded}, for a decoder that returns a promise. */
export async function decodedLater<T>(promised: readonly Reason[], decode: () => Promise<T>): Promise<T | undefined> {
  try {
    return await decode();
  } catch (error) {
    return decoded(promised, () => {
      throw error;
    });
  }
}

function reasonOf(error: unknown): string | undefined {
  if (error instanceof RpcError || error instanceof CommandRejection) return error.reason;
  return error instanceof FlotillaError ? error.code : undefined;
}
