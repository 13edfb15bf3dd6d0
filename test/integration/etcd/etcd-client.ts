import { join } from 'node:path';
import {
  type CallOptions,
  type ChannelOptions,
  type Client,
  type ClientDuplexStream,
  credentials,
  loadPackageDefinition,
  type ServiceError,
} from '@grpc/grpc-js';
import { loadSync } from '@grpc/proto-loader';
import { PROJECT_ROOT } from '../../unit/project/project-root.js';

type Answer = (error: ServiceError | null, reply: unknown) => void;
type Service = Client & Record<string, (request: object, options: CallOptions, answer: Answer) => void>;

const definition = loadSync(['rpc.proto', 'v3lock.proto', 'v3election.proto'], {
  includeDirs: [join(PROJECT_ROOT, 'test/integration/etcd/api')],
  keepCase: true,
  longs: Number,
  enums: String,
  defaults: true,
  oneofs: true,
});
const packages = loadPackageDefinition(definition) as unknown as Record<
  string,
  Record<string, new (...of: unknown[]) => Service>
>;

/** Calls etcd's services with grpc-js and the official definitions. Numbers are numbers, keys and values buffers. */
export class EtcdClient {
  private readonly address: string;
  private readonly options: ChannelOptions;
  private readonly services = new Map<string, Service>();

  constructor(address: string, options: ChannelOptions = {}) {
    this.address = address;
    this.options = options;
  }

  service(name: string): Service {
    let service = this.services.get(name);
    if (service === undefined) {
      const found = Object.values(packages).find((one) => name in one);
      service = new found![name]!(this.address, credentials.createInsecure(), {
        'grpc.max_receive_message_length': -1,
        ...this.options,
      });
      this.services.set(name, service);
    }
    return service;
  }

  /**
   * @param path such as `KV.Put`
   * @param timeoutMs default: none
   */
  call<T>(path: string, request: object, timeoutMs = Number.POSITIVE_INFINITY): Promise<T> {
    const [service = '', method = ''] = path.split('.');
    const options = { deadline: Date.now() + timeoutMs };
    return new Promise((resolve, reject) => {
      const answer: Answer = (error, reply) => (error === null ? resolve(reply as T) : reject(error));
      this.service(service)[method]!(request, options, answer);
    });
  }

  /** Opens a bidirectional stream. */
  stream<Request, Response>(path: string): ClientDuplexStream<Request, Response> {
    const [service = '', method = ''] = path.split('.');
    const open = this.service(service)[method] as unknown as () => ClientDuplexStream<Request, Response>;
    return open.call(this.service(service));
  }

  /** Resolves to the status and the text of the error with which the call fails. */
  async failure(path: string, request: object): Promise<string> {
    try {
      await this.call(path, request);
      return 'no failure';
    } catch (error) {
      const { code, details } = error as ServiceError;
      return `${code} ${details}`;
    }
  }

  close(): void {
    for (const service of this.services.values()) service.close();
  }
}

export interface Header {
  readonly cluster_id: number;
  readonly member_id: number;
  readonly revision: number;
  readonly raft_term: number;
}

export interface Item {
  readonly key: Buffer;
  readonly value: Buffer;
  readonly create_revision: number;
  readonly mod_revision: number;
  readonly version: number;
  readonly lease: number;
}

export interface RangeReply {
  readonly header: Header;
  readonly kvs: readonly Item[];
  readonly more: boolean;
  readonly count: number;
}

/** `a=1 b=2` */
export function textOf(items: readonly Item[]): string {
  return items.map(({ key, value }) => `${key.toString()}=${value.toString()}`).join(' ');
}
