import {
  type Clock,
  LIMITS,
  type Logger,
  loggedFailureOf,
  messageOf,
  type NodeId,
  operationError,
  RpcError,
  type Timer,
} from '../../base/index.js';
import type { ClusterClient } from '../../client/index.js';
import {
  CallingPeer,
  isRedirect,
  JOB_ATTEMPT,
  type LocalCall,
  type LocalCalls,
  type LocalReceiver,
  type LocalRequest,
  lastDecoded,
  redirectTarget,
  unreadyReasonOf,
} from '../../rpc/index.js';
import {
  ATTEMPTS_DEFAULT,
  type AttemptOrder,
  type AttemptReport,
  clip,
  type FinalReport,
  fromBytes,
  identityOf,
  type Submitter,
  toBytes,
} from '../protocol/messages.js';
import type { RunningAttempt } from '../protocol/running-attempt.js';
import { withoutInput } from '../protocol/status.js';
import { failureReport, unstartedReport } from './failure-report.js';
import { RestartedPeer } from './restarted-peer.js';

/** What the runner uses of its worker. */
export interface RunnerDependencies {
  readonly id: NodeId;
  readonly instance: string;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly calls: LocalCalls;
  client(): Promise<ClusterClient>;
  isDenied(fingerprint: string): boolean;
}

/** Receives the news of an attempt that is still running. */
export interface AttemptListener {
  send(progress: AttemptReport): void;
}

/** One attempt of a job on this worker: an ordinary call, made in the name of the job's submitter. */
export class Attempt {
  readonly order: AttemptOrder;
  /** Whether it has ended or been told to. */
  isEnding = false;
  hasEnded = false;
  private readonly deps: RunnerDependencies;
  private readonly report = Promise.withResolvers<FinalReport>();
  private readonly waitsForSlot: boolean;
  /** The latest message of the handler's stream. */
  private progress: Uint8Array | undefined;
  private call: LocalCall | undefined;
  private timer: Timer | undefined;
  private stopReason: RpcError | undefined;
  /** Keeps queues from starting a returned job. Its signal is not enough, because an interceptor may have replaced that. */
  private withdrawal: RpcError | undefined;
  private endWait: (() => void) | undefined;

  /** @param waitsForSlot whether it waits here while other calls hold the slots, instead of ending as `busy` */
  constructor(deps: RunnerDependencies, order: AttemptOrder, waitsForSlot: boolean) {
    this.waitsForSlot = waitsForSlot;
    this.deps = deps;
    this.order = order;
  }

  /** Resolves with the final report. Never rejects. */
  async run(listener: AttemptListener): Promise<FinalReport> {
    const { token, method, id: job, attempt } = this.order;
    this.execute(listener).then(
      (output) => this.report.resolve({ token, type: 'succeeded', output }),
      (thrown: unknown) => this.report.resolve(this.reportOf(RpcError.from(thrown))),
    );
    const report = await this.report.promise;
    this.isEnding = true;
    this.hasEnded = true;
    this.timer?.cancel();
    if (report.type === 'failed') {
      const { cause, message } = withoutInput(report.error);
      const fields = { method, job, attempt, error: cause ?? message, ...loggedFailureOf(report.error) };
      this.deps.logger.warn(fields, 'an attempt of a job failed');
    }
    const { progress } = this;
    return report.type === 'succeeded' || progress === undefined ? report : { ...report, progress };
  }

  /** Reports the latest message of a running stream, if there is one. */
  sendProgress(listener: AttemptListener): void {
    const { progress: output } = this;
    if (output !== undefined && !this.isEnding) listener.send({ token: this.order.token, type: 'progress', output });
  }

  /** Aborts the handler's signal. The attempt ends when the handler does, or is abandoned after `graceMs`. */
  stop(reason: RpcError, graceMs = GRACE_MS): void {
    // Only a shutdown shortens a grace period that has begun.
    if (this.hasEnded || (this.isEnding && graceMs === GRACE_MS)) return;
    this.isEnding = true;
    this.stopReason ??= reason;
    this.timer?.cancel();
    this.timer = this.deps.clock.setTimer(graceMs, () => this.abandon(reason, graceMs), { unref: true });
    this.call?.abort(reason);
  }

  /** Says whether the job has children that have not ended, which may then use its slot. */
  setParent(isParent: boolean): void {
    this.call?.setParent(isParent);
  }

  /** Makes an attempt that waits for a slot try once more, and otherwise end as `busy`. */
  stopWaiting(): void {
    this.endWait?.();
  }

  private abandon(reason: RpcError, graceMs: number): void {
    this.report.resolve(this.reportOf(reason));
    // At a shutdown nothing needs the slot, and the drain still waits for the handler.
    if (this.call === undefined || graceMs < GRACE_MS) return;
    this.call.abandon();
    const { method, id: job, attempt } = this.order;
    this.deps.logger.warn(
      { method, job, attempt, why: reason.message },
      'abandoning an attempt of a job whose handler ignores context.signal: its slot is free, but it may still be running',
    );
  }

  /** The result of a stream is its last message, which an earlier attempt may have sent. */
  private async execute(listener: AttemptListener): Promise<Uint8Array> {
    const { calls, clock } = this.deps;
    const request = this.request();
    let last = this.order.progress;
    const receive: LocalReceiver = (message, isOfStream) => {
      last = encodeOutput(message);
      if (!isOfStream) return;
      this.progress = last;
      this.sendProgress(listener);
    };
    try {
      this.call = calls.start(request, receive);
    } catch (thrown) {
      if (!this.waitsForSlot || !this.isBusy(RpcError.from(thrown))) throw thrown;
      await new Promise<void>((resolve, reject) => {
        this.endWait = resolve;
        calls.reserve(request.method).then(resolve, reject);
      });
      if (this.isEnding) throw thrown;
      this.call = calls.start(request, receive);
    }
    const { timeoutMs } = request;
    if (timeoutMs > 0) {
      const expire = (): void => this.stop(RpcError.of('DEADLINE', `the attempt took more than ${timeoutMs} ms`));
      this.timer = clock.setTimer(timeoutMs, expire, { unref: true });
    }
    await this.call.ended;
    return last ?? encodeOutput(undefined);
  }

  /** @throws RpcError `MESSAGE_UNDECODABLE` */
  private request(): LocalRequest {
    const { calls } = this.deps;
    const { method, id, token, attempt, input, policy, submitter, restartedBy } = this.order;
    const { fairnessKey, timeoutMs = 0, attempts = ATTEMPTS_DEFAULT } = policy;
    const peer =
      restartedBy === undefined
        ? new CallingPeer(identityOf(submitter), calls.access)
        : new RestartedPeer(identityOf(submitter), identityOf(restartedBy), calls.access);
    const isLastAttempt = attempt >= attempts || !calls.isIdempotent(method);
    const progress = this.order.progress && Buffer.from(this.order.progress).toString('base64');
    const running: RunningAttempt = { method, id, token, attempt, isLastAttempt, progress };
    return {
      method,
      input: fromBytes(input),
      heapBytes: lastDecoded.heapBytes,
      peer,
      certificateError: () =>
        this.withdrawal ?? this.denialOf(restartedBy, 'retried') ?? this.denialOf(submitter, 'submitted'),
      headers: Object.assign({ [JOB_ATTEMPT]: JSON.stringify(running) }, this.order.headers),
      fairnessKey,
      timeoutMs,
      isChild: this.order.isChild === true,
      isRetry: attempt > 1,
      batchSizeMax: this.order.isUnbatched === true ? 1 : this.order.batchSizeMax,
    };
  }

  private denialOf(certificate: Submitter | undefined, action: string): RpcError | undefined {
    const peer = certificate && identityOf(certificate);
    if (peer === undefined || !this.deps.isDenied(peer.fingerprint)) return undefined;
    return RpcError.of('FORBIDDEN', `the certificate with which ${peer.role} ${peer.id} ${action} the job is revoked`);
  }

  private isBusy({ reason }: RpcError): boolean {
    const { method, policy } = this.order;
    return (
      reason === 'OVERLOADED' && this.call === undefined && !this.deps.calls.isAtKeyLimit(method, policy.fairnessKey)
    );
  }

  private isStoppedBeforeStart({ reason }: RpcError): boolean {
    const { call } = this;
    if (this.stopReason === undefined && reason !== 'DEADLINE') return false;
    return call === undefined || !call.hasBegun || call.job.isQueued;
  }

  private reportOf(thrown: RpcError): FinalReport {
    const { token } = this.order;
    const error = this.stopReason ?? thrown;
    if (this.isStoppedBeforeStart(error)) {
      this.withdrawal = RpcError.of('JOB_CLAIM_LOST', 'the job has been returned to the leader');
      // A timeout has to count. The job would otherwise rejoin the back of a long queue forever.
      return error.reason === 'DEADLINE' ? unstartedReport(token, error, this.call) : { token, type: 'declined' };
    }
    const { reason, retryable, maybeExecuted } = error;
    const why = clip(error.message, LIMITS.jobErrorCharsMax);
    if (error === this.stopReason && reason !== 'DEADLINE') return { token, type: 'aborted', why };
    if (reason === 'ACTOR_LOST') return { token, type: this.deps.calls.isDraining ? 'aborted' : 'lost', why };
    if (this.call?.job.isBystander === true && this.deps.calls.isIdempotent(this.order.method)) {
      return { token, type: 'lost', why };
    }
    if (unreadyReasonOf(error) !== undefined) return { token, type: 'declined' };
    const canStartLater = isRedirect(error) || reason === 'OVERLOADED' || (this.call === undefined && retryable);
    if (maybeExecuted || !canStartLater) return failureReport(token, error, this.call);
    return this.isBusy(error) ? { token, type: 'busy' } : { token, type: 'declined', owner: redirectTarget(error) };
  }
}

/** @throws RpcError `OUTPUT_INVALID` */
function encodeOutput(message: unknown): Uint8Array {
  let bytes: Uint8Array;
  try {
    bytes = toBytes(message, 'output');
  } catch (cause) {
    // The encoder names the output's keys, and the message of an operation's error stays in the worker's log.
    throw operationError('OUTPUT_INVALID', messageOf(cause), { maybeExecuted: true });
  }
  if (bytes.length <= LIMITS.jobMessageBytesMax) return bytes;
  const problem = `the output has ${bytes.length} bytes, but that of a job can have ${LIMITS.jobMessageBytesMax}`;
  throw RpcError.of('OUTPUT_INVALID', `${problem}: store it elsewhere`, { maybeExecuted: true });
}

const GRACE_MS = 5_000;
