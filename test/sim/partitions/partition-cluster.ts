import { expect } from 'chai';
import { RpcError } from '../../../src/base/index.js';
import type { ClusterClient } from '../../../src/client/index.js';
import { definePartitioned, implementPartitioned, type OwnedPartition } from '../../../src/partitions/index.js';
import {
  bidiStream,
  type CallContext,
  clientStream,
  type Implementation,
  serverStream,
  unary,
  untilDraining,
} from '../../../src/rpc/index.js';
import type { Worker } from '../../../src/worker/index.js';
import { ActorCluster } from '../actors/actor-cluster.js';

export function defineRooms(count: number) {
  return definePartitioned(
    'rooms',
    {
      /** Replies after that many milliseconds. */
      where: unary<number, Place>(),
      /** Fails after that many milliseconds. */
      missing: unary<number, Place>(),
      limited: unary<number, Place>({ concurrency: 2 }),
      /** Waits that long, and then calls all partitions. */
      gather: unary<number, Place[]>(),
      /** Sends that many messages, one every 100 ms. */
      ticks: serverStream<number, Place>(),
      /** Like `ticks`, until it is asked to finish. */
      polite: serverStream<number, Place>(),
      /** Counts up for ever. */
      counter: serverStream<number, number>({ resume: (_first, last) => last + 1 }),
      upload: clientStream<string, Place & { chars: number }>(),
      echo: bidiStream<string, Place & { text: string }>(),
    },
    { count },
  );
}

export interface Place {
  readonly worker: string;
  readonly partition: number;
  readonly token: number;
}

export interface HookEvent extends Place {
  readonly type: 'opening' | 'opened' | 'closing' | 'closed';
  readonly atMs: number;
  readonly isAborted: boolean;
}

export interface RoomOptions {
  readonly hookTimeoutMs?: number;
  readonly leaseMs?: number;
  readonly count?: number;
  /** Runs within `open`. Default: 50 ms pass. */
  onOpen?(partition: OwnedPartition): unknown;
  onClose?(partition: OwnedPartition): unknown;
  readonly others?: readonly Implementation[];
}

/** A simulated cluster with a partitioned service, which records its hooks and notices calls outside of them. */
export class PartitionCluster extends ActorCluster {
  readonly events: HookEvent[] = [];
  /** The calls that ran before `open` had ended, or after `close` had begun. */
  readonly strayCalls: Place[] = [];
  count = 12;
  rooms = defineRooms(12);
  caller!: ClusterClient;

  static async start(seed: string, count = 12, { options = {}, latencyMs = 0 } = {}): Promise<PartitionCluster> {
    const sim = new PartitionCluster(seed, options, undefined, { latencyMs });
    sim.count = count;
    sim.rooms = defineRooms(count);
    await sim.begin(1, [sim.implementation('none', {})]);
    sim.caller = sim.client('caller');
    return sim;
  }

  /** Starts workers, and waits until the partitions have settled on all that run. */
  async add(...ids: string[]): Promise<Worker[]> {
    const workers = ids.map((id) => this.roomWorker(id));
    await this.settle(...ids);
    return workers;
  }

  roomWorker(id: string, options: RoomOptions = {}): Worker {
    return this.worker(id, [this.implementation(id, options), ...(options.others ?? [])]);
  }

  /** Waits until all partitions are open and evenly divided, also among `ids`. */
  async settle(...ids: string[]): Promise<void> {
    await this.until(() => {
      const counts = { ...Object.fromEntries(ids.map((id) => [id, 0])), ...this.counts() };
      const values = Object.values(counts);
      return this.open().size === this.count && Math.max(...values) - Math.min(...values) <= 1;
    }, 300_000);
    await this.pass(200);
  }

  /** The worker of each partition whose latest event is the end of `open`. */
  open(): Map<number, string> {
    const latest = new Map(this.events.map((event) => [event.partition, event]));
    return new Map([...latest].flatMap(([number, { type, worker }]) => (type === 'opened' ? [[number, worker]] : [])));
  }

  counts(): Record<string, number> {
    const groups = Map.groupBy(this.open().values(), (worker) => worker);
    return Object.fromEntries([...groups].map(([worker, { length }]) => [worker, length]));
  }

  partitionsOf(worker: string): number[] {
    return [...this.open()].filter(([, owner]) => owner === worker).map(([number]) => number);
  }

  opensSince(index: number): HookEvent[] {
    return this.events.slice(index).filter(({ type }) => type === 'opening');
  }

  at(partition: number) {
    return this.rooms.at(this.caller, { partition });
  }

  private implementation(worker: string, options: RoomOptions): Implementation {
    const { count, onOpen = () => this.sleep(50), onClose = () => this.sleep(20), hookTimeoutMs, leaseMs } = options;
    const rooms = count === undefined ? this.rooms : defineRooms(count);
    const record = (type: HookEvent['type'], { number, fencingToken, signal }: OwnedPartition): void => {
      const place = { worker, partition: number, token: fencingToken };
      this.events.push({ ...place, type, atMs: this.clock.nowMs(), isAborted: signal.aborted });
    };
    const use = ({ place, isOpen }: Room): Place => {
      if (!isOpen) this.strayCalls.push(place);
      return place;
    };
    const where = async (room: Room, delayMs: number): Promise<Place> => {
      use(room);
      if (delayMs > 0) await this.sleep(delayMs);
      return use(room);
    };
    const ticks = async function* (room: Room, total: number): AsyncGenerator<Place> {
      for (let sent = 0; sent < total; sent += 1) yield await where(room, 100);
    };
    return implementPartitioned(rooms, {
      hookTimeoutMs,
      leaseMs,
      async open(partition): Promise<Room> {
        record('opening', partition);
        await onOpen(partition);
        record('opened', partition);
        return { place: { worker, partition: partition.number, token: partition.fencingToken }, isOpen: true };
      },
      async close(room, partition) {
        room.isOpen = false;
        record('closing', partition);
        await onClose(partition);
        record('closed', partition);
      },
      handlers: {
        where,
        limited: where,
        async missing(room, delayMs) {
          await where(room, delayMs);
          throw new RpcError('NOT_FOUND', 'there is no such room');
        },
        async gather(room, delayMs, { client }: CallContext) {
          await where(room, delayMs);
          const results = await rooms.all(client).where(0);
          use(room);
          return results.map((result) => {
            if (!result.ok) throw result.error;
            return result.value;
          });
        },
        ticks,
        polite: (room, total, context) => untilDraining(ticks(room, total), context),
        async *counter(room, first) {
          for (let next = first; ; next += 1) {
            await where(room, 100);
            yield next;
          }
        },
        async upload(room, texts) {
          let chars = 0;
          for await (const text of texts) chars += text.length;
          return { ...use(room), chars };
        },
        async *echo(room, texts) {
          for await (const text of texts) yield { ...use(room), text };
        },
      },
    });
  }
}

interface Room {
  readonly place: Place;
  isOpen: boolean;
}

/** Each partition's hooks follow each other without overlap, with rising tokens, and no call ran outside of them. */
export function expectOrderly({ events, strayCalls }: PartitionCluster): void {
  for (const own of Map.groupBy(events, ({ partition }) => partition).values()) {
    expect(own.map(({ type }) => type).join(' ')).to.match(/^(opening opened closing closed ?)*(opening opened)?$/);
    const tokens = own.filter(({ type }) => type === 'opening').map(({ token }) => token);
    expect(tokens).to.deep.equal([...new Set(tokens)].sort((a, b) => a - b));
  }
  expect(strayCalls).to.deep.equal([]);
}

/** Repeats `call` in `lanes` loops. The result stops them, and gives the failures and the longest call. */
export function steadily(sim: PartitionCluster, lanes: number, call: (lane: number) => Promise<unknown>, pauseMs = 10) {
  const result = { calls: 0, failures: [] as string[], longestMs: 0 };
  let isRunning = true;
  const loops = Array.from({ length: lanes }, async (_, lane) => {
    while (isRunning) {
      const startMs = sim.clock.nowMs();
      await call(lane).catch((error) => result.failures.push(String(error)));
      result.calls += 1;
      result.longestMs = Math.max(result.longestMs, sim.clock.nowMs() - startMs);
      await sim.sleep(pauseMs);
    }
  });
  return async () => {
    isRunning = false;
    await sim.run(Promise.all(loops));
    return result;
  };
}
