import { type Clock, IdleTimer, RpcError } from '../../base/index.js';
import type { CallOptions } from '../caller.js';

/** Gives an upload without a `timeoutMs` the default timeout as its `stallMs`, so that it may take as long as it makes progress. */
export function withStallLimit<Options extends CallOptions>(options: Options, defaultTimeoutMs: number): Options {
  const isLimited = options.timeoutMs === undefined && defaultTimeoutMs > 0;
  return isLimited ? { ...options, stallMs: defaultTimeoutMs } : options;
}

/** Returns the timer that ends an upload after its `stallMs`, if it has one. Restart it at each sign of progress. */
export function stallTimer(
  clock: Clock,
  { stallMs, isInputTimed }: CallOptions,
  upload: WatchedUpload,
): IdleTimer | undefined {
  if (stallMs === undefined) return undefined;
  const onTimeout = (): void => {
    const awaited = upload.awaitsInput() ? 'its next message' : 'its handler';
    const message = `the upload has waited ${stallMs} ms for ${awaited}: set timeoutMs to allow longer pauses`;
    upload.fail(RpcError.of('DEADLINE', message, { maybeExecuted: upload.maybeExecuted }));
  };
  const isExcused = (): boolean => upload.isSending?.() === true || (isInputTimed === true && upload.awaitsInput());
  return new IdleTimer(clock, stallMs, onTimeout, () => (isExcused() ? clock.nowMs() : Number.NEGATIVE_INFINITY));
}

interface WatchedUpload {
  readonly maybeExecuted: boolean;
  awaitsInput(): boolean;
  /** Whether a part of a large message has left since the last time it was asked. */
  isSending?(): boolean;
  fail(error: RpcError): void;
}
