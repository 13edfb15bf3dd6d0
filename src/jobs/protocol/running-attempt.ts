import { type CallContext, jobAttemptOf } from '../../rpc/index.js';
import type { ParentRef } from './messages.js';

/** What a worker tells a job's handler. It is JSON, which also reaches handlers in pools, and other copies of the package. */
export interface RunningAttempt extends ParentRef {
  readonly attempt: number;
  readonly isLastAttempt: boolean;
  /** The latest message of an earlier attempt, encoded and in base64. */
  readonly progress: string | undefined;
}

/** `undefined` in a direct call. */
export function runningAttemptOf(context: Pick<CallContext, 'headers'>): RunningAttempt | undefined {
  const json = jobAttemptOf(context);
  return json === undefined ? undefined : JSON.parse(json);
}
