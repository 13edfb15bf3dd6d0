import { randomUUID } from 'node:crypto';
import type { ClusterClient } from '../../client/index.js';

/** The names under which a load test writes and reads the metadata instead of calling workers. */
export const METADATA_METHODS: readonly string[] = ['kv.put', 'kv.get'];

/** Writes or reads a thousand keys in turn. They begin with a prefix of their own, and `end` deletes them. */
export class MetadataCalls {
  private readonly client: ClusterClient;
  private readonly prefix = `loadtest-${randomUUID()}/`;
  private readonly value: Uint8Array;
  private readonly isWrite: boolean;
  private next = 0;

  constructor(client: ClusterClient, method: string, payloadBytes: number) {
    this.client = client;
    this.value = Buffer.alloc(payloadBytes, 0x61);
    this.isWrite = method === 'kv.put';
  }

  async begin(): Promise<void> {
    const keys = Array.from({ length: KEYS }, (_, at) => this.client.metadata.put(this.prefix + at, this.value));
    await Promise.all(keys);
  }

  call(): Promise<unknown> {
    const key = this.prefix + this.next;
    this.next = (this.next + 1) % KEYS;
    return this.isWrite ? this.client.metadata.put(key, this.value) : this.client.metadata.get(key);
  }

  async end(): Promise<void> {
    await this.client.metadata.delete({ prefix: this.prefix });
  }
}

const KEYS = 1_000;
