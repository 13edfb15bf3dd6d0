import {
  type Clock,
  deferred,
  LIMITS,
  type Logger,
  messageOf,
  type NodeId,
  RPC_CODES,
  RpcError,
  type Timer,
} from '../../base/index.js';
import type { ClusterClient } from '../../client/index.js';
import { isRedirect, type LocalCall, type LocalCalls, redirectTarget, unreadyReasonOf } from '../../rpc/index.js';
import { type AttemptOrder, type AttemptReport, fromBytes, JOB_HEADER, toBytes } from '../protocol/messages.js';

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

/** One attempt of a job on this worker: an ordinary call, made in the name of the job's submitter. */
export class Attempt {
  readonly order: AttemptOrder;
  /** Whether it has ended or been told to. */
  isEnding = false;
  private readonly deps: RunnerDependencies;
  private readonly report = deferred<AttemptReport>();
  private readonly waitsForSlot: boolean;
  private call: LocalCall | undefined;
  private timer: Timer | undefined;
  private stopReason: RpcError | undefined;

  /** @param waitsForSlot whether it waits here while other calls hold the slots, instead of ending as `busy` */
  constructor(deps: RunnerDependencies, order: AttemptOrder, waitsForSlot: boolean) {
    this.waitsForSlot = waitsForSlot;
    this.deps = deps;
    this.order = order;
  }

  /** Resolves with the final report. Never rejects. */
  async run(onProgress: (report: AttemptReport) => void): Promise<AttemptReport> {
    const { token } = this.order;
    this.execute((output) => this.isEnding || onProgress({ token, type: 'progress', output })).then(
      (output) => this.report.resolve({ token, type: 'succeeded', output }),
      (thrown: unknown) => this.report.resolve(this.reportOf(RpcError.from(thrown))),
    );
    const report = await this.report.promise;
    this.isEnding = true;
    this.timer?.cancel();
    if (report.type === 'failed') {
      const { method, id: job, attempt } = this.order;
      this.deps.logger.warn(
        { method, job, attempt, error: report.error.cause ?? report.error.message },
        'an attempt of a job failed',
      );
    }
    return report;
  }

  /** Aborts the handler's signal. The attempt ends when the handler does, or after `graceMs`. */
  stop(reason: RpcError, graceMs = GRACE_MS): void {
    if (this.isEnding && graceMs === GRACE_MS) return;
    this.isEnding = true;
    this.stopReason ??= reason;
    this.timer?.cancel();
    this.timer = this.deps.clock.setTimer(graceMs, () => this.report.resolve(this.reportOf(reason)), { unref: true });
    this.call?.abort(reason);
  }

  /** The result of a stream is its last message. */
  private async execute(onMessage: (output: Uint8Array) => void): Promise<Uint8Array> {
    const { method, id, attempt, input, policy } = this.order;
    const [role, submitter, digest, notAfterMs, ...organizations] = this.order.submitter;
    const peer = {
      role,
      id: submitter as NodeId,
      fingerprint: Buffer.from(digest).toString('hex'),
      notAfterMs,
      organizations,
    };
    if (this.deps.isDenied(peer.fingerprint)) {
      throw RpcError.of('FORBIDDEN', `the certificate with which ${role} ${submitter} submitted the job is revoked`);
    }
    const headers = Object.assign({ [JOB_HEADER]: `${attempt} ${encodeURIComponent(id)}` }, this.order.headers);
    const { fairnessKey, timeoutMs = 0 } = policy;
    let last: Uint8Array | undefined;
    const start = (): LocalCall =>
      this.deps.calls.start(
        { method, input: fromBytes(input), peer, headers, fairnessKey, timeoutMs },
        (message, isOfStream) => {
          last = encodeOutput(message);
          if (isOfStream) onMessage(last);
        },
      );
    try {
      this.call = start();
    } catch (thrown) {
      if (!this.waitsForSlot || !this.isBusy(RpcError.from(thrown))) throw thrown;
      await this.deps.calls.reserve(method);
      if (this.isEnding) throw thrown;
      this.call = start();
    }
    if (timeoutMs > 0) {
      const expire = (): void => this.stop(RpcError.of('DEADLINE', `the attempt took more than ${timeoutMs} ms`));
      this.timer = this.deps.clock.setTimer(timeoutMs, expire, { unref: true });
    }
    await this.call.ended;
    return last ?? encodeOutput(undefined);
  }

  private isBusy({ reason }: RpcError): boolean {
    const { method, policy } = this.order;
    return (
      reason === 'OVERLOADED' && this.call === undefined && !this.deps.calls.isAtKeyLimit(method, policy.fairnessKey)
    );
  }

  private reportOf(thrown: RpcError): AttemptReport {
    const { token } = this.order;
    if (this.stopReason !== undefined && this.call === undefined) return { token, type: 'declined' };
    const error = this.stopReason ?? thrown;
    const { code, reason, details, retryable, retryAfterMs = Number.NaN } = error;
    const message = clip(error.message);
    if (error === this.stopReason && reason !== 'DEADLINE') return { token, type: 'aborted', why: message };
    if (reason === 'ACTOR_LOST') return { token, type: this.deps.calls.isDraining ? 'aborted' : 'lost', why: message };
    if (unreadyReasonOf(error) !== undefined) return { token, type: 'declined' };
    if (
      !error.maybeExecuted &&
      (isRedirect(error) || reason === 'OVERLOADED' || (this.call === undefined && retryable))
    ) {
      return this.isBusy(error) ? { token, type: 'busy' } : { token, type: 'declined', owner: redirectTarget(error) };
    }
    const cause = reason === 'HANDLER_FAILED' && error.cause !== undefined ? clip(messageOf(error.cause)) : undefined;
    return {
      token,
      type: 'failed',
      error: {
        code: RPC_CODES.includes(code) ? code : 'UNKNOWN',
        reason,
        message,
        maybeExecuted: error.maybeExecuted !== false,
        details: smallCopy(details),
        cause,
      },
      retryable: retryable === true || reason === 'HANDLER_FAILED' || reason === 'DEADLINE',
      retryAfterMs: retryAfterMs >= 0 ? Math.ceil(Math.min(retryAfterMs, RETRY_AFTER_MS_MAX)) : undefined,
    };
  }
}

/** @throws RpcError `OUTPUT_INVALID` */
function encodeOutput(message: unknown): Uint8Array {
  try {
    const bytes = toBytes(message, 'output');
    if (bytes.length <= LIMITS.jobMessageBytesMax) return bytes;
    throw new Error(
      `the output has ${bytes.length} bytes, but that of a job can have ${LIMITS.jobMessageBytesMax}: store it elsewhere`,
    );
  } catch (cause) {
    throw RpcError.of('OUTPUT_INVALID', messageOf(cause), { maybeExecuted: true });
  }
}

/** Details that the leader would reject are dropped, so that they cannot block the reports of other jobs. */
function smallCopy(details: unknown): unknown {
  try {
    // The arrays stand for the levels of the report around them.
    return toBytes([[[[[details]]]]], 'details').length <= LIMITS.jobDetailsBytesMax
      ? fromBytes(toBytes(details, 'details'))
      : undefined;
  } catch {
    return undefined;
  }
}

function clip(text: string): string {
  return String(text)
    .slice(0, LIMITS.jobErrorCharsMax)
    .replaceAll(/\p{Cs}/gu, '\ufffd');
}

const GRACE_MS = 5_000;
const RETRY_AFTER_MS_MAX = 365 * 86_400_000;
