import { type Clock, eitherSignal, type Logger, RpcError } from '../../../base/index.js';
import type { Directors, KnownDirector, LeaderRoute } from '../../../discovery/index.js';
import { callOptionsFor, type WritePriority } from '../../../raft/index.js';
import { LANE_PAYLOAD_MAX, type MethodRef, methodRef } from '../../../rpc/index.js';
import type { AttemptSettle, MetadataBackend, MetadataWatchRequest } from '../../backend.js';
import type { WatchMessage } from '../../protocol/watch-codec.js';
import type { AskedConsistency } from '../../read-policy.js';
import { CONSISTENCIES, MetadataService } from '../../service.js';
import { RemoteWatches } from '../watches/remote-watches.js';
import { DirectorAttempt } from './director-attempt.js';

/** Sends commands to the leader, and reads and watches to the directors that can serve them. */
export class RemoteBackend implements MetadataBackend {
  private readonly directors: Directors;
  private readonly route: LeaderRoute;
  private readonly clock: Clock;
  private readonly ended = new AbortController();
  private readonly watches: RemoteWatches;

  constructor(directors: Directors, clock: Clock, logger: Logger) {
    this.directors = directors;
    this.route = directors.route;
    this.clock = clock;
    this.watches = new RemoteWatches({
      clock,
      logger,
      ended: this.ended.signal,
      onDirectorFailed: (director, error) => this.route.onReadFailure(director, error),
    });
  }

  get isLeaderless(): boolean {
    return this.route.isLeaderless;
  }

  get hasLeader(): boolean {
    return this.route.director.isUsable;
  }

  execute(request: Uint8Array, timeoutMs: number, settle: AttemptSettle, priority: WritePriority): void {
    this.begin(this.route.director, EXECUTE, request, timeoutMs, settle, priority);
  }

  executeAll(requests: Uint8Array, timeoutMs: number, settle: AttemptSettle, priority: WritePriority): void {
    this.begin(this.route.director, EXECUTE_ALL, requests, timeoutMs, settle, priority);
  }

  range(request: Uint8Array, consistency: AskedConsistency, timeoutMs: number, settle: AttemptSettle): void {
    const input = new Uint8Array(1 + request.length);
    input[0] = CONSISTENCIES.indexOf(consistency);
    input.set(request, 1);
    const isForLeader = consistency !== 'eventual';
    this.begin(
      isForLeader ? this.route.director : this.route.reader,
      RANGE,
      input,
      timeoutMs,
      settle,
      'normal',
      isForLeader,
    );
  }

  watch(request: MetadataWatchRequest, signal: AbortSignal): AsyncIterable<WatchMessage> {
    const director = this.route.reader;
    this.route.refresh(director);
    return this.watches.watch(director, request, signal);
  }

  onNewHistory(listener: () => void): () => void {
    return this.directors.onNewHistory(listener);
  }

  async close(): Promise<void> {
    if (this.ended.signal.aborted) return;
    this.ended.abort(RpcError.of('CLOSED', 'the metadata client was closed'));
  }

  private begin(
    director: KnownDirector,
    method: MethodRef,
    input: Uint8Array,
    timeoutMs: number,
    settle: AttemptSettle,
    priority: WritePriority,
    isForLeader = true,
  ): void {
    if (this.ended.signal.aborted) {
      settle.reject(RpcError.of('CLOSED', 'the metadata client was closed'));
      return;
    }
    const attempt = new DirectorAttempt(this.route, director, this.clock.nowMs(), isForLeader, settle);
    attempt.isRead = method === RANGE;
    const isReadAtFollower = attempt.isRead && isForLeader && !this.route.leads(director);
    if (isReadAtFollower || input.length > LANE_PAYLOAD_MAX) attempt.transfer = new AbortController();
    const ownerSignal = eitherSignal(settle.signal, attempt.transfer?.signal);
    const options = { timeoutMs, ownerSignal, onHeaders: this.route.onHeaders, ...callOptionsFor(priority) };
    director.channel.begin(method, input, options, attempt);
    this.route.refresh(director);
  }
}

const EXECUTE = methodRef(MetadataService, 'execute');
const EXECUTE_ALL = methodRef(MetadataService, 'executeAll');
const RANGE = methodRef(MetadataService, 'range');
