import { once } from 'node:events';
import type { ServiceError } from '@grpc/grpc-js';
import type { EtcdClient, Header } from '../../integration/etcd/etcd-client.js';
import { RevisionOf } from './operations.js';

/** etcd or Flotilla. Translates requests and replies, so that every field can be compared with that of the other system. */
export class ComparedSystem {
  readonly client: EtcdClient;
  /** The revision after the last write. */
  revision = 0;
  /** The header of the first write. Revisions count from there, and the ids and the term have to stay constant. */
  private first: Header | undefined;

  constructor(client: EtcdClient) {
    this.client = client;
  }

  /** Writes a key, and counts revisions from there. Rejects while the system is not ready. */
  async begin(): Promise<void> {
    this.first = (await this.client.call<{ header: Header }>('KV.Put', { key: Buffer.from('first') })).header;
    this.revision = this.first.revision;
  }

  /** The comparable reply, or the status and the text of the error. */
  async answer(path: string, request: object): Promise<unknown> {
    try {
      const reply = await this.call(path, this.translated(request) as object);
      // Flotilla stores an alarm as an internal record, which consumes a revision.
      const own = path === 'Maintenance.Alarm' ? reply.header.revision - this.revision : 0;
      this.first = { ...this.first!, revision: this.first!.revision + own };
      this.revision = Math.max(this.revision, reply.header.revision);
      // Since version 3.7, etcd omits the lease when only keys are requested.
      return this.comparable(reply, '', hasKeysOnly(request) ? 'lease' : undefined);
    } catch (error) {
      const { code, details } = error as ServiceError;
      if (code === undefined) throw error;
      return `${code} ${details}`;
    }
  }

  translated(request: unknown): unknown {
    if (request instanceof RevisionOf) return Math.max(this.first!.revision, this.revision - request.back);
    if (Array.isArray(request)) return request.map((item) => this.translated(item));
    if (typeof request !== 'object' || request === null || Buffer.isBuffer(request)) return request;
    return Object.fromEntries(Object.entries(request).map(([name, value]) => [name, this.translated(value)]));
  }

  comparable(reply: unknown, name = '', omitted?: string): unknown {
    if (typeof reply === 'number') return reply === 0 ? 0 : this.comparableNumber(reply, name);
    if (Buffer.isBuffer(reply)) return reply.toString('latin1');
    if (Array.isArray(reply)) {
      const items = reply.map((item) => this.comparable(item, '', omitted));
      return UNORDERED.includes(name) ? items.map((item) => JSON.stringify(item)).sort() : items;
    }
    if (typeof reply !== 'object' || reply === null) return reply;
    const fields = Object.entries(reply).filter(([field]) => field !== omitted);
    return Object.fromEntries(fields.map(([field, value]) => [field, this.comparable(value, field, omitted)]));
  }

  private comparableNumber(value: number, name: string): unknown {
    const first = this.first!;
    if (name.endsWith('revision')) return `first + ${value - first.revision}`;
    const isOwn = name === 'cluster_id' || name === 'member_id' || name === 'raft_term';
    return isOwn && value === first[name] ? 'own' : value;
  }

  private async call(path: string, request: object): Promise<{ header: Header }> {
    if (path !== 'Lease.LeaseKeepAlive') return await this.client.call(path, request);
    const stream = this.client.stream(path);
    stream.end(request);
    return (await once(stream, 'data'))[0];
  }
}

function hasKeysOnly(request: unknown): boolean {
  if (typeof request !== 'object' || request === null || Buffer.isBuffer(request)) return false;
  return 'keys_only' in request || Object.values(request).some(hasKeysOnly);
}

/** Lists that etcd returns in any order. */
const UNORDERED = ['keys', 'leases', 'alarms'];
