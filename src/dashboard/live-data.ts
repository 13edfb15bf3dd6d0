import { buildHistory } from './build-history.js';
import { buildSnapshot, type SharedSnapshot } from './build-snapshot.js';
import { NodeAnswers } from './node-answers.js';
import { PartitionPoll } from './partition-poll.js';
import type { DashboardSource } from './source.js';

/**
 * The cluster's state for all browsers. Only a request starts a round of polls, and at most one every 2 seconds. So the nodes are
 * polled only while someone looks, and equally often for any number of browsers.
 */
export class LiveData {
  private readonly source: DashboardSource;
  private readonly answers: NodeAnswers;
  private readonly partitions: PartitionPoll;
  private round: Round | undefined;

  constructor(source: DashboardSource) {
    this.source = source;
    this.answers = new NodeAnswers(source);
    this.partitions = new PartitionPoll(source);
  }

  async snapshot(): Promise<SharedSnapshot> {
    const { source, answers } = this;
    const round = await this.currentRound();
    round.snapshot ??= buildSnapshot(source, answers.list(), answers.members, this.partitions.services);
    return round.snapshot;
  }

  /** The JSON of a `ClusterHistory`. It is the same for all readers, and can have a megabyte. */
  async historyJson(): Promise<string> {
    const { clock } = this.source;
    const round = await this.currentRound();
    round.historyJson ??= JSON.stringify(buildHistory(this.answers.histories(), clock.nowMs(), clock.wallMs()));
    return round.historyJson;
  }

  /** Starts a round if the last one is too old, and waits for its answers. */
  private async currentRound(): Promise<Round> {
    const nowMs = this.source.clock.nowMs();
    if (this.round === undefined || nowMs - this.round.startedMs >= ROUND_MS) {
      this.round = { startedMs: nowMs, polled: Promise.all([this.answers.refresh(), this.partitions.refresh()]) };
    }
    const { round } = this;
    await round.polled;
    return round;
  }
}

/** One poll of the nodes, and what requests have built from it so far. */
interface Round {
  readonly startedMs: number;
  readonly polled: Promise<unknown>;
  snapshot?: SharedSnapshot;
  historyJson?: string;
}

const ROUND_MS = 2_000;
