import { createHash } from 'node:crypto';
import { type ClusterClient, RpcError } from 'flotilla-rpc';
import { Bodies, type Body } from './service.js';

/** What the metadata stores about a body: 150 bytes, whatever its size. */
interface Reference extends Body {
  readonly workers: readonly string[];
}

type Chunks = () => Iterable<Uint8Array> | AsyncIterable<Uint8Array>;

/** Stores large bodies on several workers, and a reference to each in the metadata. */
export class BodyStore {
  private readonly client: ClusterClient;
  private readonly copies: number;

  constructor(client: ClusterClient, copies = 2) {
    this.client = client;
    this.copies = copies;
  }

  // ANCHOR: put
  /** `chunks` is called once per copy. The reference is written last, which makes the body visible to others. */
  async put(name: string, chunks: Chunks): Promise<Reference> {
    const workers = this.pick([], this.copies);
    const bodies = await Promise.all(workers.map((worker) => this.write(worker, chunks)));
    const [body] = bodies;
    if (body === undefined || bodies.some(({ sha256 }) => sha256 !== body.sha256)) throw new Error('the copies differ');
    const reference = { ...body, workers };
    await this.client.metadata.put(`bodies/${name}`, { json: reference });
    return reference;
  }
  // ANCHOR_END: put

  // ANCHOR: get
  /** Resumes on another worker if one fails, and verifies the hash at the end. */
  async *get(name: string): AsyncGenerator<Uint8Array> {
    const { sha256, workers } = await this.reference(name);
    const hash = createHash('sha256');
    const options = { filter: `name in (${workers.join()})`, waitForReady: true, timeoutMs: 60_000 };
    let from = 0;
    for (let attempts = 1; ; attempts += 1) {
      try {
        for await (const chunk of this.client.service(Bodies).read({ sha256, from }, options)) {
          hash.update(chunk);
          from += chunk.length;
          yield chunk;
        }
        break;
      } catch (error) {
        if (!RpcError.from(error).retryable || attempts === ATTEMPTS_MAX) throw error;
      }
    }
    if (hash.digest('hex') !== sha256) throw new Error(`the body ${name} has changed`);
  }
  // ANCHOR_END: get

  // ANCHOR: upkeep
  /** Makes new copies of bodies whose workers have left. Returns how many. */
  async repair(): Promise<number> {
    let made = 0;
    for await (const { items } of this.client.metadata.pages({ prefix: 'bodies/' })) {
      for (const entry of items) {
        const { key, modRevision } = entry;
        const { workers, ...body } = entry.json<Reference>();
        const left = workers.filter((id) => this.client.workers(`name=${id}`).length > 0);
        if (left.length === 0 || left.length >= this.copies) continue;
        const added = this.pick(left, this.copies - left.length);
        await Promise.all(added.map((worker) => this.write(worker, () => this.get(key.slice('bodies/'.length)))));
        // Another client may have replaced or deleted the body meanwhile.
        const json = { ...body, workers: [...left, ...added] };
        await this.client.metadata.txn({ if: [{ key, modRevision }], do: [{ put: key, value: JSON.stringify(json) }] });
        made += added.length;
      }
    }
    return made;
  }

  /** Removes bodies without a reference. `ageMs` must exceed the longest upload. Returns how many. */
  async removeOrphans(ageMs: number): Promise<number> {
    const lists = await this.client.callAllWorkers('bodies.list', { ageMs });
    const known = new Set<string>();
    for await (const { items } of this.client.metadata.pages({ prefix: 'bodies/' })) {
      for (const entry of items) {
        const { sha256, workers } = entry.json<Reference>();
        for (const worker of workers) known.add(`${worker} ${sha256}`);
      }
    }
    let removed = 0;
    for (const list of lists) {
      if (!list.ok) continue;
      for (const sha256 of list.value as string[]) {
        if (known.has(`${list.worker} ${sha256}`)) continue;
        await this.client.service(Bodies).remove(sha256, { filter: `name=${list.worker}` });
        removed += 1;
      }
    }
    return removed;
  }
  // ANCHOR_END: upkeep

  private async reference(name: string): Promise<Reference> {
    const entry = await this.client.metadata.get(`bodies/${name}`);
    if (entry === undefined) throw new Error(`there is no body ${name}`);
    return entry.json<Reference>();
  }

  private write(worker: string, chunks: Chunks): Promise<Body> {
    return this.client.service(Bodies).write(chunks(), { filter: `name=${worker}`, timeoutMs: 60_000 });
  }

  /** Returns `count` workers that are not among `without`. */
  private pick(without: readonly string[], count: number): string[] {
    const ids = this.client.workers('name').map(({ id }) => id);
    const free = ids.filter((id) => !without.includes(id)).sort(() => Math.random() - 0.5);
    if (free.length < count) throw new Error(`${count} more workers are needed, and ${free.length} are available`);
    return free.slice(0, count);
  }
}

const ATTEMPTS_MAX = 5;
