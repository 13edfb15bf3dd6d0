import type { RpcError } from '../../base/index.js';

/** What the attempt of a durable job shares with the batcher or the pool that runs its handler. */
export class JobCall {
  /** Whether it may use the slot of a parent. */
  readonly isChild: boolean;
  /** Whether the job has had an earlier attempt. */
  readonly isRetry: boolean;
  /** Set after a failed batch. It then shares one of at most this size, and only with jobs that have the same limit. */
  readonly batchSizeMax: number | undefined;
  /** Returns why its submitter may not make the call now, if so. @internal */
  readonly accessError: (() => RpcError | undefined) | undefined;
  /** Whether it waits for children. */
  isParent = false;
  /** Set while it waits for a batch or shares one, and stays set if that batch fails as a whole. */
  sharesOutcome = false;
  /** The size of its batch, once that has started. */
  batchSize: number | undefined;
  /** Whether it waits for a batch, a pool's runner or an actor, and no handler has had it. */
  isQueued = false;
  /** Set for a parent whose runner in a pool was lost while another call was using it. */
  isBystander = false;
  onParentChange: (() => void) | undefined;
  /** Called when nobody waits any longer for a handler that has ignored its signal. */
  onAbandon: (() => void) | undefined;
  private hasStarted = false;

  constructor(
    { isChild, isRetry, batchSizeMax }: Pick<JobCall, 'isChild' | 'isRetry' | 'batchSizeMax'>,
    accessError?: () => RpcError | undefined,
  ) {
    this.accessError = accessError;
    this.isChild = isChild;
    this.isRetry = isRetry;
    this.batchSizeMax = batchSizeMax;
  }

  /** It enters a queue. An interceptor may call the handler twice, so only the first time counts. */
  onQueued(): void {
    this.isQueued = !this.hasStarted;
  }

  /** It is passed to a handler. */
  onStart(): void {
    this.isQueued = false;
    this.hasStarted = true;
  }
}
