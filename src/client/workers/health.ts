import { REASONS, type RpcError, type Settle } from '../../base/index.js';
import { NodeService } from '../../node/index.js';
import type { Liveness } from '../../registry/index.js';
import { methodRef } from '../../rpc/index.js';
import type { WorkerLink } from './link.js';

/**
 * Detects a worker that has stopped answering although its connection is open. When calls are in progress and none is
 * answered for a while, the worker is pinged on the control lane. If it does not answer the ping it is `suspected`: new
 * calls prefer other workers, and idempotent calls in progress are sent to another worker as well. If it stays silent
 * it has `failed`, unless packets still arrive from it (CPU starvation) or the directors report it as busy.
 * This class also forgets the load that a worker reported when that report is outdated.
 */
export class WorkerHealth implements Settle {
  private readonly link: WorkerLink;
  private answersSeen = 0;
  private checkedAtMs: number;
  private readonly silenceMs: number;
  /** How long no answer has come although one was due, not counting pauses of this process. */
  private unansweredMs = 0;
  /** How much of that time has passed since the last packet of the worker. */
  private silentMs = 0;
  private heardMs = Number.NEGATIVE_INFINITY;
  /** How old the load is that the worker reported with its last answer. */
  private loadAgeMs = 0;
  private isPinging = false;

  /** @param silenceMs time without packets after which a worker that owes answers has failed */
  constructor(link: WorkerLink, nowMs: number, silenceMs: number) {
    this.link = link;
    this.silenceMs = silenceMs;
    this.checkedAtMs = nowMs;
  }

  /** Has to be called about every 100 ms. */
  check(nowMs: number): Liveness {
    const { link } = this;
    // A long step means that this process was paused. Answers that arrived meanwhile have not been read yet.
    const stepMs = Math.min(nowMs - this.checkedAtMs, STEP_MAX_MS);
    this.checkedAtMs = nowMs;
    if (link.answers !== this.answersSeen) {
      this.loadAgeMs = 0;
      this.markAlive();
      return 'alive';
    }
    this.loadAgeMs += stepMs;
    if (this.loadAgeMs > LOAD_VALID_MS) link.othersLoad = 0;
    // No answer is due without a connection, which the channel restores by itself, or without calls in progress.
    if (link.channel.state !== 'ready' || (link.outstanding === 0 && !link.suspected)) {
      this.markAlive();
      return 'alive';
    }
    this.unansweredMs += stepMs;
    const { heardMs } = link.channel;
    this.silentMs = heardMs === this.heardMs && link.busyWith === undefined ? this.silentMs + stepMs : 0;
    this.heardMs = heardMs;
    if (this.unansweredMs >= PING_AFTER_MS && !this.isPinging) this.ping();
    if (!link.suspected) return 'alive';
    return this.silentMs >= this.silenceMs ? 'failed' : 'suspected';
  }

  /** The worker has answered the ping. */
  resolve(): void {
    this.isPinging = false;
    this.markAlive();
  }

  /** The ping has failed. An error that the worker sent is a sign of life too. */
  reject(error: RpcError): void {
    this.isPinging = false;
    if (isAnswer(error)) this.markAlive();
    else if (error.reason === 'DEADLINE') this.link.setSuspected(true);
  }

  private ping(): void {
    this.isPinging = true;
    pingWorker(this.link, this);
  }

  private markAlive(): void {
    this.answersSeen = this.link.answers;
    this.unansweredMs = 0;
    this.silentMs = 0;
    this.link.setSuspected(false);
  }
}

/** Asks a worker for a sign of life, for which it has half a second. */
export function pingWorker({ channel }: WorkerLink, settle: Settle): void {
  channel.begin(PING, {}, PING_OPTIONS, settle);
}

/** Whether the worker itself sent this error, which proves that its process is alive. */
export function isAnswer({ reason }: RpcError): boolean {
  const { arrived } = REASONS[reason];
  return arrived === 'atNode' || arrived === 'atHandler';
}

const PING = methodRef(NodeService, 'ping');
const PING_OPTIONS = { timeoutMs: 500, priority: 'control' } as const;
/** A worker is pinged after this much silence. */
const PING_AFTER_MS = 300;
/** A reported load is ignored when it is older than this. */
const LOAD_VALID_MS = 1_000;
/** The most time that one check may add to the silence. */
const STEP_MAX_MS = 200;
