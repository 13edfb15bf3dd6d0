import { expect } from 'chai';
import { CLOSE_CODES, type RpcError, silentLogger } from '../../../src/base/index.js';
import { RpcServer } from '../../../src/node/standalone.js';
import {
  type CallOptions,
  defineService,
  implement,
  type ServiceClient,
  serverStream,
  serviceClient,
  unary,
} from '../../../src/rpc/index.js';
import { FRAME, STREAM_KIND } from '../../../src/rpc/wire/frame.js';
import { RecordingConnection, type RecordingStream, testIdentity, write } from '../../../src/testing/index.js';
import { BufferBudget, type Connection, type Endpoint } from '../../../src/transport/index.js';
import { endpoint } from '../transport/quic/support.js';
import { frame, framesOf, message, preamble } from './raw-peer.js';
import { collect, failureOf, onBothTransports, QuicWorld } from './world.js';

const Target = defineService('target', {
  ask: unary<unknown, unknown>({ idempotent: true }),
  feed: serverStream<null, unknown>(),
});

const MiB = 2 ** 20;
const ACK = {
  version: 1,
  features: [],
  id: 'w1',
  role: 'worker',
  messageBytesMax: 4_000_000,
  windowBytes: 4_000_000,
  methods: [],
};

/** A minimal fake server that records what clients send and replies as the test directs. */
class RawServer extends RecordingConnection {
  readonly accepted: Connection;
  greet: (control: RecordingStream) => void = (control) => write(control.stream, ack());

  constructor(connection: Connection) {
    super();
    this.accepted = connection;
    this.serve = (stream) => {
      if (stream.stream?.id !== 0) return;
      stream.react = () => {
        stream.react = undefined;
        this.greet(stream);
      };
    };
  }

  /** The first frame of a type that a client has sent, with its stream. */
  find(type: number): { readonly stream: RecordingStream; readonly callId: number } | undefined {
    for (const stream of this.streams) {
      for (const { type: found, callId } of framesOf(stream.data.subarray(2)))
        if (found === type) return { stream, callId };
    }
    return undefined;
  }
}

function ack(fields: object = {}): Buffer {
  return frame(FRAME.HELLO_ACK, 0, 0, message({ ...ACK, ...fields }));
}

function reply(callId: number, value: unknown): Buffer {
  return frame(FRAME.REPLY, 0, callId, Buffer.concat([Buffer.alloc(2), message(value)]));
}

onBothTransports('a client', (world) => {
  let servers: RawServer[];
  let client: ServiceClient<typeof Target.methods, CallOptions>;

  function setUp(change: (server: RawServer) => void = () => {}, target = world().target) {
    servers = [];
    world().serverEndpoint.listen((connection) => {
      const server = new RawServer(connection);
      change(server);
      servers.push(server);
      return server;
    });
    const channel = world().channel({ target, retry: { attemptsMax: 1 }, timeoutMs: 2_000 });
    client = serviceClient(Target, channel);
    return channel;
  }

  async function sent(type: number) {
    await world().until(`a frame of type ${type}`, () => servers.some((server) => server.find(type) !== undefined));
    const found = servers.find((server) => server.find(type) !== undefined)?.find(type);
    if (found === undefined) throw new Error('not found');
    return found;
  }

  async function closedWith(code: number): Promise<void> {
    await world().until('the close', () => (servers[0]?.closes.length ?? 0) > 0);
    expect(servers[0]?.closes[0]).to.include({ by: 'peer', code });
  }

  it("checks the hello's id against the certificate even if any worker will do", async () => {
    const greetAsOther = (server: RawServer): void => {
      server.greet = (control) => write(control.stream, ack({ id: 'w2' }));
    };
    const channel = setUp(greetAsOther, { address: world().target.address, role: 'worker' });
    channel.connect();
    await closedWith(CLOSE_CODES.UNAUTHENTICATED);
  });

  it('closes a connection whose hello is malformed or does not match the certificate', async () => {
    for (const [fields, code] of [
      [{ id: 'w2' }, CLOSE_CODES.UNAUTHENTICATED],
      [{ role: 'director' }, CLOSE_CODES.UNAUTHENTICATED],
      [{ version: 9 }, CLOSE_CODES.PROTOCOL_VIOLATION],
      [{ methods: 5 }, CLOSE_CODES.PROTOCOL_VIOLATION],
    ] as const) {
      const channel = setUp((server) => {
        server.greet = (control) => write(control.stream, ack(fields));
      });
      channel.connect();
      await closedWith(code);
      await world().run(channel.close());
    }
  });

  it('ends all its calls when garbage arrives on a lane', async () => {
    for (const bytes of [Buffer.alloc(64, 0xff), Buffer.of(0, 0, 0, 1), Buffer.from('00100000', 'hex')]) {
      const channel = setUp();
      const calls = [failureOf(client.ask(1)), failureOf(collect(client.feed(null)))];
      const { stream } = await sent(FRAME.REQUEST);
      await sent(FRAME.OPEN);
      write(stream.stream, bytes);
      for (const error of await world().run(Promise.all(calls))) {
        expect(error).to.include({ reason: 'CONNECTION_LOST', maybeExecuted: true });
      }
      await closedWith(CLOSE_CODES.PROTOCOL_VIOLATION);
      expect(channel.inFlight).to.equal(0);
      await world().run(channel.close());
    }
  });

  it('ignores the streams of an unknown method, and closes a connection whose count of streams is truncated', async () => {
    const channel = setUp((server) => {
      server.greet = (control) => write(control.stream, ack({ methods: ['target.feed'] }));
    });
    const call = client.ask(1);
    const { stream, callId } = await sent(FRAME.REQUEST);
    await world().until('the hello', () => channel.state === 'ready');
    const counts = [0, 7].map((method) => frame(FRAME.STREAMS, 0, method, Buffer.of(0, 0, 0, 3)));
    write(stream.stream, Buffer.concat([...counts, reply(callId, 2)]));
    expect(await world().run(call)).to.equal(2);
    expect([...(channel.peerStreams ?? [])]).to.deep.equal([['target.feed', 3]]);

    write(stream.stream, frame(FRAME.STREAMS, 0, 0, Buffer.of(0, 3)));
    await closedWith(CLOSE_CODES.PROTOCOL_VIOLATION);
  });

  it('ends all its calls when a lane ends', async () => {
    for (const act of ['end', 'reset', 'stop'] as const) {
      const channel = setUp();
      const call = failureOf(client.ask(1));
      const { stream } = await sent(FRAME.REQUEST);
      if (act === 'end') stream.stream?.end();
      else stream.stream?.[act](0);
      expect(await world().run(call), act).to.include({ reason: 'CONNECTION_LOST' });
      await closedWith(CLOSE_CODES.PROTOCOL_VIOLATION);
      await world().run(channel.close());
    }
  });

  it('fails a streaming call that is answered on a lane, and does not lose it', async () => {
    for (const type of [FRAME.REPLY, FRAME.ERROR]) {
      const channel = setUp();
      const ask = failureOf(client.ask(1));
      const feed = failureOf(collect(client.feed(null, { timeoutMs: 2_000 })));
      const lane = await sent(FRAME.REQUEST);
      const { callId } = await sent(FRAME.OPEN);
      write(
        lane.stream.stream,
        type === FRAME.REPLY ? reply(callId, 1) : frame(type, 0, callId, Buffer.of(0, 0, 5, 0x80)),
      );
      expect(await world().run(feed)).to.not.include({ reason: 'DEADLINE' });
      await world().run(Promise.all([channel.close(), ask]));
      expect(channel.inFlight).to.equal(0);
    }
  });

  it('ignores replies to unknown calls, and unknown frames', async () => {
    setUp();
    const call = client.ask(1);
    const { stream, callId } = await sent(FRAME.REQUEST);
    write(stream.stream, reply(callId + 1, 'other'));
    write(stream.stream, frame(0x7f, 0xff, callId, Buffer.alloc(40)));
    write(stream.stream, frame(FRAME.ERROR, 0, 0xffff_ffff));
    write(stream.stream, reply(callId, 'mine'));
    write(stream.stream, reply(callId, 'again'));
    expect(await world().run(call)).to.equal('mine');
  });

  it('fails the call whose reply cannot be read, and only that one', async () => {
    setUp();
    const payloads = [Buffer.alloc(0), Buffer.of(0xc1), Buffer.alloc(3_000, 0x91), Buffer.from('ddffffffff', 'hex')];
    for (const [i, payload] of payloads.entries()) {
      const call = failureOf(client.ask(1));
      const requests = () =>
        (servers[0]?.streams ?? []).flatMap((stream) =>
          framesOf(stream.data.subarray(2))
            .filter(({ type }) => type === FRAME.REQUEST)
            .map(({ callId }) => ({ stream, callId })),
        );
      await world().until('the request', () => requests().length === i + 1);
      for (const { stream, callId } of requests()) {
        write(stream.stream, frame(FRAME.REPLY, 0, callId, Buffer.concat([Buffer.alloc(2), payload])));
      }
      const error = (await world().run(call)) as RpcError;
      expect(error).to.include({ reason: 'MESSAGE_UNDECODABLE', maybeExecuted: true, retryable: false });
    }
    expect(servers[0]?.closes).to.deep.equal([]);
  });

  it('fails a streaming call whose stream breaks the protocol', async () => {
    const breaks: ((stream: RecordingStream, callId: number) => void)[] = [
      ({ stream }) => write(stream, Buffer.alloc(20, 0xff)),
      ({ stream }, callId) => write(stream, frame(FRAME.MESSAGE, 0, callId, Buffer.of(0xc1))),
      ({ stream }) => stream?.end(),
      ({ stream }) => stream?.reset(9),
      ({ stream }, callId) => write(stream, frame(FRAME.HEADERS, 0, callId, Buffer.of(0, 9))),
      ({ stream }, callId) => write(stream, frame(FRAME.ERROR, 0, callId)),
    ];
    setUp();
    for (const [i, act] of breaks.entries()) {
      const call = failureOf(collect(client.feed(null)));
      const opens = () =>
        servers[0]?.streams.filter((stream) => framesOf(stream.data.subarray(2))[0]?.type === FRAME.OPEN) ?? [];
      await world().until('the call', () => opens().length === i + 1);
      const stream = opens()[i];
      if (stream === undefined) throw new Error('no stream');
      act(stream, framesOf(stream.data.subarray(2))[0]?.callId ?? 0);
      const error = (await world().run(call)) as RpcError;
      expect(['PEER_VIOLATION', 'MESSAGE_UNDECODABLE', 'CONNECTION_LOST'], `${i}`).to.include(error.reason);
    }
    expect(servers[0]?.closes).to.deep.equal([]);
  });

  it('handles server-initiated streams by their declared kind, or rejects them', async () => {
    setUp();
    const call = client.ask(1);
    const { callId } = await sent(FRAME.REQUEST);
    const connection = servers[0]?.accepted;
    const handler = { onData() {}, onReset() {}, onStopped() {}, onDrained() {} };
    const open = (...parts: Buffer[]) => {
      const stream = connection?.openStream('bulk', handler, { unidirectional: true });
      write(stream, Buffer.concat(parts));
      stream?.end();
    };
    open(preamble(0x55, 0), Buffer.alloc(100, 0xff));
    open(Buffer.of(STREAM_KIND.REPLY));
    open(preamble(STREAM_KIND.REPLY, 2));
    open(preamble(STREAM_KIND.REPLY, 2), reply(callId, 'on a stream'));
    expect(await world().run(call)).to.equal('on a stream');
    expect(servers[0]?.closes).to.deep.equal([]);
  });

  it('times out calls to a server that sends neither replies nor a hello', async () => {
    const channel = setUp((server) => {
      server.greet = () => undefined;
    });
    expect(await world().run(failureOf(client.ask(1)))).to.include({ reason: 'DEADLINE', maybeExecuted: true });
    expect(channel.inFlight).to.equal(0);
    // The server enforces the deadline itself, so it is notified only of what it cannot know.
    const controller = new AbortController();
    const aborted = failureOf(client.ask(1, { timeoutMs: 0, signal: controller.signal }));
    await world().until('the request', () => channel.inFlight === 1);
    controller.abort();
    expect(await world().run(aborted)).to.include({ reason: 'CANCELLED_BY_CALLER' });
    await sent(FRAME.CANCEL);
  });
});

describe('a client with little memory for buffers', () => {
  const budget = new BufferBudget(8 * MiB);
  let world: QuicWorld;
  let honest: Endpoint;
  before(async () => {
    world = new QuicWorld(await endpoint('worker', 'w1'), await endpoint('client', 'c1', { buffers: budget }));
    honest = await endpoint('worker', 'w2');
  });
  after(async () => {
    await world.close();
    await honest.close();
  });

  it('fails the calls to a server that withholds the last byte of its messages, and continues with another', async () => {
    const servers: RawServer[] = [];
    world.serverEndpoint.listen((connection) => {
      const server = new RawServer(connection);
      servers.push(server);
      return server;
    });
    const identity = testIdentity('worker', 'w2');
    const services = [implement(Target, { ask: (input) => input, async *feed() {} })];
    const { clock, random } = world;
    const rpc = new RpcServer({ identity, services, clock, random, logger: silentLogger });
    honest.listen((connection) => rpc.accept(connection));
    const options = { retry: { attemptsMax: 1 } };
    const target = { address: honest.address, role: 'worker', id: identity.id } as const;
    const other = serviceClient(Target, world.channel({ ...options, target }));
    expect(await other.ask(1)).to.equal(1);

    const attacked = world.channel(options);
    const errors: RpcError[] = [];
    for (let call = 0; call < 20; call++)
      collect(serviceClient(Target, attacked).feed(null)).catch((error) => errors.push(error));
    const almost = (callId: number): Buffer =>
      frame(FRAME.MESSAGE, 0, callId, message(Buffer.alloc(MiB))).subarray(0, -1);
    let usedBytesMax = 0;
    const answered = new Set<RecordingStream>();
    await world.until('the calls that do not fit to fail', () => {
      usedBytesMax = Math.max(usedBytesMax, budget.usedBytes);
      for (const stream of servers[0]?.streams ?? []) {
        const [opened] = framesOf(stream.data.subarray(2));
        if (opened?.type !== FRAME.OPEN || answered.has(stream)) continue;
        answered.add(stream);
        write(stream.stream, almost(opened.callId));
      }
      return errors.length >= 20 - budget.bytesMax / MiB;
    });
    for (const error of errors) expect(error).to.include({ reason: 'OVERLOADED', maybeExecuted: true });
    expect(usedBytesMax).to.be.within(4 * MiB, budget.bytesMax);
    expect(await other.ask(2)).to.equal(2);
    await attacked.close();
    expect(budget.usedBytes).to.be.below(MiB);
  });
});
