import { setTimeout as sleep } from 'node:timers/promises';
import { messageOf } from '../../../src/base/index.js';
import { Child, machineMs } from '../../harness/child.js';
import type { NodeCounts } from './messages.js';

/** The process of a node, and what it has last reported. Reading that never waits for a starved process. */
export class ObservedNode<State> {
  readonly name: string;
  readonly child: Child;
  /** When the process had loaded the package, by `machineMs`. */
  loadedAtMs: number | undefined;
  /** `undefined` until the node has started, and after its process has ended. */
  state: State | undefined;
  /** As of the last `updateCounts`. */
  counts: NodeCounts = { handshakes: 0, failedHandshakes: 0, lostLeases: 0 };
  hasFailedToStart = false;
  private isStopping = false;
  private observation: Promise<void> | undefined;

  /** @param entry the URL of the package */
  constructor(name: string, entry: string) {
    this.name = name;
    this.child = new Child(name, './node-process.js', import.meta.url, [entry]);
  }

  /** Starts the node and observes it. A failed start is printed and retried, as a supervisor would. Never rejects. */
  async start(method: 'startDirector' | 'startWorker' | 'startClient', request: object): Promise<void> {
    while (!this.child.hasEnded) {
      try {
        await this.child.request('load');
        this.loadedAtMs ??= machineMs();
        await this.child.request(method, request);
        this.observe();
        return;
      } catch (error) {
        if (this.isStopping) return;
        this.hasFailedToStart = true;
        process.stderr.write(`\na start failed: ${messageOf(error)}\n`);
        await sleep(RESTART_PAUSE_MS);
      }
    }
  }

  observe(): void {
    const onState = (json: string): void => {
      this.state = JSON.parse(json);
    };
    this.observation = this.child.request<void>('observe', undefined, onState).catch((error) => {
      this.state = undefined;
      if (!this.isStopping) process.stderr.write(`\n${messageOf(error)}\n`);
    });
  }

  /** Resolves when the process runs nothing but the node. */
  async stopObserving(): Promise<void> {
    await this.child.request('stopObserving');
    await this.observation;
  }

  async updateCounts(): Promise<void> {
    if (this.state !== undefined) this.counts = await this.child.request('counts');
  }

  /** Sends SIGKILL, and resolves when the process has ended. */
  async kill(): Promise<void> {
    this.child.kill();
    await this.stop();
  }

  async stop(): Promise<void> {
    this.isStopping = true;
    await this.child.stop();
  }
}

const RESTART_PAUSE_MS = 1_000;
