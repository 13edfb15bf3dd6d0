import type { ServiceError } from '@grpc/grpc-js';
import type { Prng } from '../../../../src/base/index.js';
import { RpcError } from '../../../../src/index.js';
import type { KvInput } from '../../../../src/testing/index.js';
import { EtcdClient, type Header, type RangeReply } from '../../../integration/etcd/etcd-client.js';
import type { KvAnswer } from '../../../support/kv-history.js';
import type { KvCall } from '../../../support/kv-use.js';
import type { KeyUser } from './keys.js';

/** An etcd client that uses any director, as etcd clients with several endpoints do. */
export class EtcdUser implements KeyUser {
  readonly name: string;
  readonly system = 'etcd';
  private readonly directors: readonly EtcdClient[];

  /** @param addresses where the directors serve etcd clients */
  constructor(name: string, addresses: readonly string[]) {
    this.name = name;
    // A director that was restarted has to be used again soon.
    const options = { 'grpc.initial_reconnect_backoff_ms': 100, 'grpc.max_reconnect_backoff_ms': 1_000 };
    this.directors = addresses.map((address) => new EtcdClient(address, options));
  }

  async execute(random: Prng, call: KvCall): Promise<KvAnswer> {
    const director = this.directors[random.int(this.directors.length)] as EtcdClient;
    try {
      return await execute(director, call);
    } catch (error) {
      const isGrpcStatus = typeof (error as ServiceError).code === 'number';
      throw isGrpcStatus ? asRpcError(error as ServiceError) : error;
    }
  }

  close(): void {
    for (const director of this.directors) director.close();
  }
}

async function execute(director: EtcdClient, { key: text, input, timeoutMs }: KvCall): Promise<KvAnswer> {
  const key = Buffer.from(text);
  const call = <Reply>(path: string, request: object): Promise<Reply> => director.call<Reply>(path, request, timeoutMs);
  switch (input.type) {
    case 'get': {
      const { kvs, header } = await call<RangeReply>('KV.Range', { key });
      return { output: { type: 'got', value: kvs[0]?.value.toString() }, revision: header.revision };
    }
    case 'put': {
      const { header } = await call<Reply>('KV.Put', { key, value: Buffer.from(input.value) });
      return { output: { type: 'written' }, revision: header.revision };
    }
    case 'delete': {
      const { deleted, header } = await call<Reply & { deleted: number }>('KV.DeleteRange', { key });
      return { output: { type: 'deleted', existed: deleted === 1 }, revision: header.revision };
    }
    case 'cas':
      return await swap(call, key, input);
  }
}

async function swap(
  call: <Reply>(path: string, request: object) => Promise<Reply>,
  key: Buffer,
  { expected, value }: KvInput & { readonly type: 'cas' },
): Promise<KvAnswer> {
  const is =
    expected === undefined ? { target: 'VERSION', version: 0 } : { target: 'VALUE', value: Buffer.from(expected) };
  const { succeeded, responses, header } = await call<TxnReply>('KV.Txn', {
    compare: [{ key, result: 'EQUAL', ...is }],
    success: [{ request_put: { key, value: Buffer.from(value) } }],
    failure: [{ request_range: { key } }],
  });
  const { revision } = header;
  if (succeeded) return { output: { type: 'swapped' }, revision };
  return { output: { type: 'notSwapped', value: responses[0]?.response_range.kvs[0]?.value.toString() }, revision };
}

/** Reports whether the call may have been executed, as far as an etcd client can know. */
function asRpcError({ details, message }: ServiceError): RpcError {
  const isUnsent = details?.startsWith('No connection established') || details === 'etcdserver: no leader';
  return RpcError.of(isUnsent ? 'NO_LEADER' : 'PROPOSAL_UNKNOWN', message);
}

interface Reply {
  readonly header: Header;
}

interface TxnReply extends Reply {
  readonly succeeded: boolean;
  readonly responses: readonly { readonly response_range: RangeReply }[];
}
