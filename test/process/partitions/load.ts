import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import { Search } from '../../../examples/search/service.js';
import type { ClusterClient } from '../../../src/index.js';
import { until } from '../cli/flotilla.js';

/** Callers that each repeat one step until the load is stopped. */
export class Load {
  successCount = 0;
  readonly failures: string[] = [];
  private isRunning = true;
  private readonly loops: Promise<void>[];

  constructor(callerCount: number, step: (caller: number) => Promise<unknown>) {
    this.loops = Array.from({ length: callerCount }, (_, caller) => this.repeat(() => step(caller)));
  }

  /** Runs `change` while the load is running, with steps before and after it. */
  async during(change: () => Promise<void>): Promise<void> {
    try {
      await this.moreSteps();
      await change();
      await this.moreSteps();
    } finally {
      this.isRunning = false;
      await Promise.all(this.loops);
    }
  }

  private async moreSteps(): Promise<void> {
    const stepCount = () => this.successCount + this.failures.length;
    const target = stepCount() + this.loops.length;
    await until(() => stepCount() >= target);
  }

  private async repeat(step: () => Promise<unknown>): Promise<void> {
    while (this.isRunning) {
      try {
        await step();
        this.successCount += 1;
      } catch (error) {
        this.failures.push(String(error));
      }
      await sleep(PAUSE_MS);
    }
  }
}

/** The documents of one test, which all contain its word. */
export class Documents {
  private startedCount = 0;
  private readonly acknowledged: string[] = [];
  private readonly front;
  private readonly word: string;

  constructor(client: ClusterClient, word: string) {
    this.front = client.service(Search);
    this.word = word;
  }

  async put(): Promise<void> {
    const id = `${this.word}${this.startedCount++}`;
    await this.front.put({ id, body: `${this.word} ${id}` });
    this.acknowledged.push(id);
  }

  /** Fails if the answer lacks a partition, or has fewer documents than were acknowledged before the query. */
  async query(): Promise<void> {
    const acknowledgedCount = this.acknowledged.length;
    const { total, missing } = await this.front.query({ text: this.word, limit: 10 });
    expect(missing, `missing ${JSON.stringify(missing)}`).to.deep.equal([]);
    expect(total, 'documents found').to.be.within(acknowledgedCount, this.startedCount);
  }

  /** Call it after the writes have ended. If all were acknowledged, the total proves that none is missing. */
  async expectAllFound(): Promise<void> {
    expect(this.acknowledged.length, 'acknowledged writes').to.be.above(0).and.equal(this.startedCount);
    await this.query();
  }
}

/** Leaves CPU time to the workers that are starting. */
const PAUSE_MS = 50;
