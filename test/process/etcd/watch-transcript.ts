import { setTimeout as sleep } from 'node:timers/promises';
import type { ClientDuplexStream } from '@grpc/grpc-js';
import type { Header, Item } from '../../integration/etcd/etcd-client.js';
import type { ComparedSystem } from './compared-system.js';

interface Response {
  readonly header: Header;
  readonly watch_id: number;
  readonly created: boolean;
  readonly canceled: boolean;
  readonly cancel_reason: string;
  readonly events: readonly { readonly kv: Item }[];
}

/**
 * * Records what one watch receives, except for timing-dependent details: how events are grouped into responses, and
 * how many progress requests etcd ignores before the watch has caught up. The events of a revision are sorted by key,
 * which is Flotilla's order.
 */
export class WatchTranscript {
  private readonly system: ComparedSystem;
  private readonly stream: ClientDuplexStream<object, Response>;
  private readonly startRevision: number;
  private readonly responses: Response[] = [];
  /** For each call of {@link catchUp}: the answer to its progress requests. */
  private readonly progress: (Response | 'none')[] = [];
  private fences = 0;
  private failure: Error | undefined;

  constructor(system: ComparedSystem, request: object) {
    this.system = system;
    const create = system.translated(request) as { start_revision?: number };
    this.startRevision = create.start_revision ?? 0;
    this.stream = system.client.stream('Watch.Watch');
    this.stream.on('data', (response: Response) => this.responses.push(response));
    this.stream.on('error', (error) => {
      this.failure = error;
    });
    this.stream.write({ create_request: create });
  }

  /** Waits until the watch has all events so far, and records whether and how a progress request is answered. */
  async catchUp(): Promise<void> {
    const from = this.responses.length;
    const { revision } = this.system;
    const isCurrent = (response: Response): boolean => isProgress(response) && response.header.revision === revision;
    const isSilent = (): boolean => this.startRevision > revision || this.own().some(({ canceled }) => canceled);
    const ask = (): void => void this.stream.write({ progress_request: {} });
    await this.until(() => isSilent() || this.responses.slice(from).some(isCurrent), ask);
    ask();
    await this.fence();
    this.progress.push(this.responses.slice(from).find(isSilent() ? isProgress : isCurrent) ?? 'none');
  }

  /** Cancels the watch, and returns everything in a comparable form. */
  async end(): Promise<unknown> {
    this.stream.write({ cancel_request: { watch_id: this.own()[0]?.watch_id } });
    await this.fence();
    this.stream.cancel();
    const own = this.own();
    const events = own.flatMap(({ header, events: some, ...rest }) =>
      some.map((event) => {
        const isCovered = header.revision >= event.kv.mod_revision;
        return { ...event, response: { ...rest, header: { ...header, revision: isCovered } } };
      }),
    );
    const revisions = events.map(({ kv }) => kv.mod_revision);
    const isInOrder = revisions.every((revision, at) => revision >= (revisions[at - 1] ?? 0));
    events.sort(({ kv: a }, { kv: b }) => a.mod_revision - b.mod_revision || Buffer.compare(a.key, b.key));
    const others = own.filter((response) => response.events.length === 0);
    return this.system.comparable({ others, events, isInOrder, progress: this.progress });
  }

  private own(): Response[] {
    return this.responses.filter((response) => !isProgress(response) && !isFence(response));
  }

  /** Two round trips with a request that is rejected, after which earlier requests have been answered or ignored. */
  private async fence(): Promise<void> {
    for (let left = 2; left > 0; left -= 1) {
      this.fences += 1;
      this.stream.write({ create_request: { key: Buffer.from('b'), range_end: Buffer.from('a') } });
      await this.until(() => this.responses.filter(isFence).length === this.fences);
    }
  }

  private async until(isDone: () => boolean, each?: () => void): Promise<void> {
    while (!isDone()) {
      if (this.failure !== undefined) throw this.failure;
      each?.();
      await sleep(5);
    }
  }
}

function isProgress({ watch_id: id, created }: Response): boolean {
  return id === -1 && !created;
}

function isFence({ cancel_reason: reason }: Response): boolean {
  return reason === 'mvcc: watcher range is empty';
}
