import { RpcError, type RpcReason } from '../../base/index.js';
import type { KvAnswer } from './reply.js';

/** The rejection of a command, which becomes an error reply. Only thrown before any state has changed. */
export class CommandRejection extends Error {
  readonly reason: RpcReason;

  constructor(reason: RpcReason, message: string) {
    super(message);
    this.reason = reason;
  }
}

/** A command visits more keys than fit into one event-loop iteration. From `LARGE_LEVEL` on it is executed in steps instead. */
export class TooManyKeys extends CommandRejection {
  constructor(message: string) {
    super('KV_TOO_LARGE', message);
  }
}

/** The error reply for a `CommandRejection`. Rethrows any other error. */
export function rejectionOf(error: unknown): KvAnswer {
  if (!(error instanceof CommandRejection)) throw error;
  return { type: 'error', reason: error.reason, message: error.message };
}

/** Returns what `run` returns. @throws RpcError in place of a `CommandRejection` */
export function withRpcErrors<Result>(run: () => Result): Result {
  try {
    return run();
  } catch (error) {
    throw error instanceof CommandRejection ? RpcError.of(error.reason, error.message) : error;
  }
}
