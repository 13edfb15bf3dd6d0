import { expect } from 'chai';
import { unary } from '../../../src/etcd/grpc/method.js';
import { GrpcServer } from '../../../src/etcd/grpc/server.js';
import { GrpcError, STATUS } from '../../../src/etcd/grpc/status.js';
import { FLAG, FRAME, frameOf, uint32 } from '../../../src/etcd/http2/frame.js';
import { encodeHeaders } from '../../../src/etcd/http2/header-encoder.js';
import { ClientMemory } from '../../../src/etcd/memory.js';
import { PutRequest, PutResponse } from '../../../src/etcd/messages.js';
import { encodeMessage } from '../../../src/etcd/protobuf/encode.js';
import { headersFrame, RawClient, REQUEST } from './http2/raw-client.js';

describe('etcd: requests that wait for a leader', () => {
  it('count as memory until they are answered', async () => {
    const waiting: ((reply: object) => void)[] = [];
    const memory = new ClientMemory({ bytes: () => 0, byUser: () => [] }, 700_000);
    const server = new GrpcServer({
      methods: {
        '/put': unary(PutRequest, PutResponse, () => new Promise<object>((resolve) => waiting.push(resolve))),
      },
      messageBytesMax: 1_000_000,
      memoryOf: (user: string) => memory.of(user),
      onLeaderLost: () => () => undefined,
      onDenied: () => undefined,
      errorOf: () => new GrpcError(STATUS.unknown, 'unknown'),
    });
    const client = new RawClient(server.callsOf('somebody'));
    const message = encodeMessage(PutRequest, { key: 'k', value: Buffer.alloc(100_000) });
    const headers = REQUEST.map(([name, value]) => [name, name === ':path' ? '/put' : value] as const);
    const call = (stream: number) => {
      const data = Buffer.concat([Buffer.from([0]), uint32(message.length), message]);
      const parts = Array.from({ length: Math.ceil(data.length / 16_384) }, (_, at) =>
        frameOf(FRAME.data, 0, stream, data.subarray(at * 16_384, (at + 1) * 16_384)),
      );
      const begin = headersFrame(stream, [...headers, ['content-type', 'application/grpc']]);
      return client.send(begin, ...parts, frameOf(FRAME.data, FLAG.endStream, stream, Buffer.alloc(0)));
    };
    const ends = (answers: Awaited<ReturnType<typeof call>>) => answers.filter(({ type }) => type === FRAME.headers);
    expect([ends(await call(1)), ends(await call(3))]).to.deep.equal([[], []]);
    const [rejection] = ends(await call(5));
    expect(rejection?.payload.includes(encodeHeaders([['grpc-message', 'etcdserver: too many requests']]))).to.equal(
      true,
    );
    expect(waiting).to.have.length(2);
    waiting.shift()?.({});
    await new Promise(setImmediate);
    expect(ends(await call(7))).to.deep.equal([]);
    expect(waiting).to.have.length(2);
  });
});

describe('etcd: idle streams', () => {
  it('are limited over all connections of a user, and leave some for others', async () => {
    const memory = new ClientMemory({ bytes: () => 0, byUser: () => [] }, 1);
    const server = new GrpcServer({
      methods: { '/put': unary(PutRequest, PutResponse, async () => ({})) },
      messageBytesMax: 1_000,
      memoryOf: (user: string) => memory.of(user),
      onLeaderLost: () => () => undefined,
      onDenied: () => undefined,
      errorOf: () => new GrpcError(STATUS.unknown, 'unknown'),
    });
    const connect = (user: string) => new RawClient(server.callsOf(user));
    const headers = REQUEST.map(([name, value]) => [name, name === ':path' ? '/put' : value] as const);
    const opens = async (client: RawClient): Promise<boolean> => {
      const answers = await client.send(headersFrame(1, [...headers, ['content-type', 'application/grpc']]));
      return answers.every(({ type }) => type !== FRAME.headers);
    };
    const share = memory.of('greedy');
    for (let held = 1; held < 8_192; held += 1) share.openStream();
    const last = connect('greedy');
    expect([await opens(last), await opens(connect('greedy'))]).to.deep.equal([true, false]);
    await last.send(frameOf(FRAME.reset, 0, 1, uint32(8)));
    expect([await opens(connect('greedy')), await opens(connect('other'))]).to.deep.equal([true, true]);
  });
});
