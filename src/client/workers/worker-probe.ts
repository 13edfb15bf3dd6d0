import { isRecord, REASONS, type RpcError } from '../../base/index.js';
import { NodeService } from '../../node/index.js';
import { methodRef, type NodeChannel, readUnready } from '../../rpc/index.js';
import type { RemoteWorker } from './remote-worker.js';

export type ProbeCallback = (hasResponded: boolean, hasTimedOut?: boolean) => void;

export interface WorkerProbeDependencies {
  /** The option `rpc.silenceMs`. */
  readonly silenceMs: number;
  /** Called when the expected process has answered a ping. */
  readonly onPong: () => void;
}

/**
 * Sends all pings of one channel. Every answer ends the worker's suspicion, confirms it if it is demoted, and updates its
 * readiness.
 *
 * When calls are in flight and none is answered for a while, the worker is probed. If that ping times out, the worker is
 * suspected: new calls prefer other workers, and in-flight idempotent calls are also sent to another one. No lease will
 * report the death of a demoted worker, so it is pinged without calls too.
 */
export class WorkerProbe {
  private readonly worker: RemoteWorker;
  private readonly channel: NodeChannel;
  private readonly deps: WorkerProbeDependencies;
  private answersSeen = 0;
  private heardMs = Number.NEGATIVE_INFINITY;
  /** The time since the last reply to a call, which reported the worker's load. */
  private loadAgeMs = 0;
  /** The time without a reply or a pong, while the worker has calls or is demoted. */
  private unansweredMs = 0;
  /** The time without a packet, while an answer is due. */
  private silentMs = 0;
  /** The callbacks of the probe that is in flight. */
  private waiting: ProbeCallback[] | undefined;
  private isConfirming = false;
  /** Whether another process has answered at the worker's address. */
  private isReplaced = false;

  constructor(worker: RemoteWorker, channel: NodeChannel, deps: WorkerProbeDependencies) {
    this.worker = worker;
    this.channel = channel;
    this.deps = deps;
  }

  /** Whether the worker's calls must be given up. Packets postpone that (CPU starvation), as does a report that it is busy. */
  get hasFailed(): boolean {
    const isSilent = this.silentMs >= this.deps.silenceMs;
    // The calls on this connection run in the process that has answered, so they can finish.
    const isReplaced = this.isReplaced && this.worker.outstanding === 0;
    return this.worker.standing.isDemoted ? isSilent || isReplaced : isSilent && this.worker.suspected;
  }

  /** Must be called about every 100 ms, with the time that has passed. Also expires the load that the worker has reported. */
  check(stepMs: number): void {
    const { worker, channel } = this;
    const hasReplied = worker.answers !== this.answersSeen;
    this.answersSeen = worker.answers;
    this.loadAgeMs = hasReplied ? 0 : this.loadAgeMs + stepMs;
    if (this.loadAgeMs > LOAD_VALID_MS) worker.forgetOthersLoad();

    // No reply is expected without a connection, which the channel restores automatically.
    const expectsReply = !hasReplied && channel.isSending === true && (worker.outstanding > 0 || worker.suspected);
    if (!expectsReply) worker.setSuspected(false);
    const demotion = channel.state === 'idle' ? undefined : worker.demotion;
    const isWatched = expectsReply || (demotion !== undefined && !hasReplied);
    this.unansweredMs = isWatched ? this.unansweredMs + stepMs : 0;
    const confirmAfterMs = demotion?.evidence === 'responds' ? this.deps.silenceMs / 2 : 0;
    const needsConfirmation = demotion !== undefined && this.unansweredMs >= confirmAfterMs;

    this.silentMs = (expectsReply || needsConfirmation) && !this.showsLife() ? this.silentMs + stepMs : 0;
    if (expectsReply && this.unansweredMs >= PROBE_AFTER_MS) this.probe();
    if (needsConfirmation) this.confirm();
  }

  /**
   * Reports within {@link probeTimeoutMs} whether the worker has responded, and suspects it if not. Concurrent probes share one
   * ping. It is not shared with {@link confirm}, because only a call's own deadline allows for a stall of this process.
   */
  probe(done: ProbeCallback = () => undefined): void {
    if (this.waiting !== undefined) {
      this.waiting.push(done);
      return;
    }
    const waiting = [done];
    this.waiting = waiting;
    this.worker.isProbed = true;
    this.ping(probeTimeoutMs(this.channel), (error) => {
      this.waiting = undefined;
      this.worker.isProbed = false;
      if (error?.reason === 'DEADLINE' && this.channel.state !== 'idle') this.worker.setSuspected(true);
      // Waiting does not help against a rejected certificate, so the call itself should get that error.
      const hasResponded = error === undefined || isAnswer(error) || error.reason === 'UNAUTHENTICATED';
      for (const report of waiting) report(hasResponded, error?.reason === 'DEADLINE');
    });
  }

  /** Pings a demoted worker. The timeout is long, because a CPU-starved worker may miss every probe. */
  confirm(): void {
    if (this.isConfirming) return;
    this.isConfirming = true;
    this.ping(this.deps.silenceMs, () => {
      this.isConfirming = false;
    });
  }

  /** Pings the worker on the control lane, and connects if necessary. */
  ping(timeoutMs: number, done: (error?: RpcError) => void): void {
    const resolve = (pong: unknown): void => {
      this.onPong(isRecord(pong) ? pong : {});
      done();
    };
    const reject = (error: RpcError): void => {
      if (isAnswer(error)) this.onAnswer();
      done(error);
    };
    this.channel.begin(PING, {}, { timeoutMs, priority: 'control' }, { resolve, reject });
  }

  private onPong(pong: Record<string, unknown>): void {
    const { worker } = this;
    const isSameProcess = pong.instance === worker.record.instance;
    this.isReplaced = pong.instance !== undefined && !isSameProcess;
    if (isSameProcess) worker.setUnready(readUnready(pong));
    this.onAnswer();
    if (!this.isReplaced) this.deps.onPong();
  }

  private onAnswer(): void {
    this.unansweredMs = 0;
    this.silentMs = 0;
    this.worker.setSuspected(false);
  }

  /** This only postpones a failure: `heardMs` also advances when this process stalls, so it proves nothing. */
  private showsLife(): boolean {
    const { hello, heardMs } = this.channel;
    const hasPackets = hello !== undefined && heardMs !== this.heardMs;
    this.heardMs = heardMs;
    return hasPackets || (this.worker.busyWith !== undefined && !this.worker.standing.isDemoted);
  }
}

/** Whether the worker itself sent this error, which proves that its process is alive. */
export function isAnswer({ reason }: RpcError): boolean {
  const { arrived } = REASONS[reason];
  return arrived === 'atNode' || arrived === 'atHandler';
}

/** How long a ping may take before it counts as missed. */
export function probeTimeoutMs(channel: NodeChannel): number {
  return Math.max(500, 3 * channel.rttMs());
}

/** A worker with calls is probed after this time without an answer. */
const PROBE_AFTER_MS = 300;
/** A reported load is ignored when it is older than this. */
const LOAD_VALID_MS = 1_000;
const PING = methodRef(NodeService, 'ping');
