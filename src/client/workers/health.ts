import { REASONS, type RpcError, type Settle } from '../../base/index.js';
import type { Liveness } from '../../registry/index.js';
import { sendPing } from './ping.js';
import type { RemoteWorker } from './remote-worker.js';

/**
 * Detects a worker that has stopped responding although its connection is open. When calls are in flight and none is
 * answered for a while, the worker is pinged on the control lane. If the ping times out, it is `suspected`: new calls
 * prefer other workers, and in-flight idempotent calls are also sent to another worker. If it stays silent it has
 * `failed`, unless packets still arrive from it (CPU starvation) or the directors report it as busy. A demoted worker is
 * checked without calls too. This class also expires the load that a worker has reported.
 */
export class WorkerHealth implements Settle {
  private readonly worker: RemoteWorker;
  private answersSeen = 0;
  private checkedAtMs: number;
  private readonly silenceMs: number;
  /** How long replies have been outstanding without any arriving, excluding pauses of this process. */
  private unansweredMs = 0;
  /** How much of that time has passed since the worker's last packet. */
  private silentMs = 0;
  private heardMs = Number.NEGATIVE_INFINITY;
  /** Age of the load that the worker reported in its last reply. */
  private loadAgeMs = 0;
  private isPinging = false;
  /** The callbacks that wait for the outcome of the ping. */
  private probes: ProbeCallback[] = [];

  /** @param silenceMs time without packets after which a worker with outstanding calls has failed */
  constructor(worker: RemoteWorker, nowMs: number, silenceMs: number) {
    this.worker = worker;
    this.silenceMs = silenceMs;
    this.checkedAtMs = nowMs;
  }

  /** Must be called about every 100 ms. */
  check(nowMs: number): Liveness {
    // A long step means that this process was paused. Answers that arrived meanwhile have not been read yet.
    const stepMs = Math.min(nowMs - this.checkedAtMs, STEP_MAX_MS);
    this.checkedAtMs = nowMs;
    const liveness = this.checkCalls(stepMs);
    const { demotion } = this.worker;
    demotion?.advance(stepMs);
    return demotion?.hasFailed === true ? 'failed' : liveness;
  }

  /** Pings the worker, unless a ping is in flight, and reports the outcome. */
  probe(done: ProbeCallback | undefined): void {
    if (done !== undefined) this.probes.push(done);
    this.worker.isProbed = true;
    if (!this.isPinging) this.ping();
  }

  /** The worker has answered the ping. */
  resolve(pong: unknown): void {
    this.isPinging = false;
    this.markAlive();
    this.worker.demotion?.resolve(pong);
    this.report(true);
  }

  /** The ping has failed. An error sent by the worker also proves that it is alive. */
  reject(error: RpcError): void {
    this.isPinging = false;
    if (isAnswer(error)) this.markAlive();
    else if (error.reason === 'DEADLINE' && this.worker.connection !== 'idle') this.worker.setSuspected(true);
    // Waiting does not help against a rejected certificate, so the call itself should get that error.
    this.report(isAnswer(error) || error.reason === 'UNAUTHENTICATED');
  }

  private checkCalls(stepMs: number): Liveness {
    const { worker } = this;
    if (worker.answers !== this.answersSeen) {
      this.loadAgeMs = 0;
      this.markAlive();
      return 'alive';
    }
    this.loadAgeMs += stepMs;
    if (this.loadAgeMs > LOAD_VALID_MS) worker.othersLoad = 0;
    // No reply is expected without in-flight calls, or without a connection, which the channel restores automatically.
    if (worker.connection !== 'ready' || (worker.outstanding === 0 && !worker.suspected)) {
      this.markAlive();
      return 'alive';
    }
    this.unansweredMs += stepMs;
    const { heardMs } = worker.channel;
    this.silentMs = heardMs === this.heardMs && worker.busyWith === undefined ? this.silentMs + stepMs : 0;
    this.heardMs = heardMs;
    if (this.unansweredMs >= PING_AFTER_MS && !this.isPinging) this.ping();
    if (!worker.suspected) return 'alive';
    return this.silentMs >= this.silenceMs ? 'failed' : 'suspected';
  }

  private report(hasResponded: boolean): void {
    const { probes } = this;
    this.probes = [];
    this.worker.isProbed = false;
    for (const done of probes) done(hasResponded);
  }

  private ping(): void {
    this.isPinging = true;
    pingWorker(this.worker, this);
  }

  private markAlive(): void {
    this.answersSeen = this.worker.answers;
    this.unansweredMs = 0;
    this.silentMs = 0;
    this.worker.setSuspected(false);
  }
}

export type ProbeCallback = (hasResponded: boolean) => void;

/** Pings a worker with a timeout of 500 ms. */
export function pingWorker({ channel }: RemoteWorker, settle: Settle): void {
  sendPing(channel, PING_TIMEOUT_MS, settle);
}

/** Whether the worker itself sent this error, which proves that its process is alive. */
export function isAnswer({ reason }: RpcError): boolean {
  const { arrived } = REASONS[reason];
  return arrived === 'atNode' || arrived === 'atHandler';
}

const PING_TIMEOUT_MS = 500;
/** A worker is pinged after this much silence. */
const PING_AFTER_MS = 300;
/** A reported load is ignored when it is older than this. */
const LOAD_VALID_MS = 1_000;
/** Maximum time that one check may add to the silence. */
const STEP_MAX_MS = 200;
