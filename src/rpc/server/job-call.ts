import type { RpcError } from '../../base/index.js';
import type { CallContext } from '../service.js';

/** What the attempt of a durable job shares with the batcher or the pool that runs its handler. */
export class JobCall {
  /** Whether it may use the slot of a parent. */
  readonly isChild: boolean;
  /** Whether it needs a batch to itself. */
  readonly isUnbatched: boolean;
  /** Returns why its submitter may not make the call now, if so. @internal */
  readonly accessError: (() => RpcError | undefined) | undefined;
  /** Whether it waits for children. */
  isParent = false;
  /** Set while it waits for a batch or shares one, and stays set if that batch fails as a whole. */
  sharesOutcome = false;
  onParentChange: (() => void) | undefined;
  /** Called when nobody waits any longer for a handler that has ignored its signal. */
  onAbandon: (() => void) | undefined;

  constructor(
    { isChild, isUnbatched }: Pick<JobCall, 'isChild' | 'isUnbatched'>,
    accessError?: () => RpcError | undefined,
  ) {
    this.accessError = accessError;
    this.isChild = isChild;
    this.isUnbatched = isUnbatched;
  }
}

/** `undefined` for a call from the network. */
export function jobCallOf(context: CallContext & { readonly jobCall?: JobCall | undefined }): JobCall | undefined {
  return context.jobCall;
}
