import { FlotillaError } from '../../base/index.js';
import type { KvCommand, PutOp } from '../protocol/command.js';
import { COMMAND_LEVEL } from '../protocol/command.js';
import { jsonPut } from '../protocol/json-records.js';
import { RESERVED_PREFIX } from '../protocol/key-value.js';

/**
 * The feature level of the cluster: the highest command level that may be proposed; see `COMMAND_LEVEL`. The leader
 * raises it through a log entry once all directors support the next level. It is never lowered. Every director
 * therefore learns of a level before the first command that needs it, and a version that does not support the level
 * stops there. The exception is `openLease` right after bootstrap; see `RequestGuardDependencies.allSupport`.
 */
export interface ClusterLevel {
  readonly level: number;
  /** The version of Flotilla whose director raised the level. */
  readonly version: string;
}

export const LEVEL_KEY = `${RESERVED_PREFIX}level`;

export function levelPut({ level, version }: ClusterLevel): PutOp {
  return jsonPut(LEVEL_KEY, { level, version });
}

export function setsLevel(command: KvCommand): boolean {
  return command.type === 'txn' && command.thenOps.some((op) => op.type === 'put' && op.key === LEVEL_KEY);
}

/**
 * Returns the level that is stored as `value`; 1 when there is none.
 *
 * @throws FlotillaError `FORMAT_UNSUPPORTED` when this version does not support the level
 */
export function readLevel(value: Uint8Array | undefined): number {
  if (value === undefined) return 1;
  const { level, version } = JSON.parse(Buffer.from(value).toString('utf8')) as ClusterLevel;
  if (level <= COMMAND_LEVEL) return level;
  const message = `the cluster uses feature level ${level}, but this version of Flotilla supports up to ${COMMAND_LEVEL}: run ${version} or a newer one`;
  throw new FlotillaError('FORMAT_UNSUPPORTED', message);
}
