import { expect } from 'chai';
import { decodeByteList, encodeByteList, LIMITS, RpcError } from '../../../../src/base/index.js';
import { CommandBatcher, type SharedPut } from '../../../../src/metadata/client/requests/command-batcher.js';
import { encodeRequest, type KvCommand, prefixRange } from '../../../../src/metadata/index.js';
import { decodeReply } from '../../../../src/metadata/protocol/reply-codec.js';
import { settleList } from '../../../../src/metadata/store/metadata-store.js';
import type { CommandSettle } from '../../../../src/raft/index.js';
import { LANE_PAYLOAD_MAX } from '../../../../src/rpc/wire/frame.js';
import { encodedBytes, encodeMessage } from '../../../../src/rpc/wire/message.js';
import { MetadataCluster } from '../../../support/metadata-cluster.js';

function put(key: string): KvCommand {
  return { type: 'put', key, value: Buffer.from('v'), lease: 0, returnPrevious: false };
}

interface Sent {
  readonly commands: readonly string[];
  readonly timeoutMs: number;
  readonly settle: CommandSettle;
}

/** A batcher whose calls are recorded, with the results of the commands that were added. */
class Gathering {
  readonly sent: Sent[] = [];
  readonly received: string[] = [];
  private readonly gatherer = new CommandBatcher(
    {
      execute: (request, timeoutMs, settle) => this.sent.push({ commands: [textOf(request)], timeoutMs, settle }),
      executeAll: (requests, timeoutMs, settle) =>
        this.sent.push({ commands: (decodeByteList(requests) ?? []).map(textOf), timeoutMs, settle }),
    },
    'normal',
  );

  add(name: string, timeoutMs = 1_000): void {
    const put: SharedPut = {
      sizeBytes: name.length,
      sessionId: 1,
      timeoutMs,
      write: (to) => {
        to.append(Buffer.from(name));
        if (name === UNENCODABLE) throw RpcError.of('KV_INVALID', 'no encoding');
      },
      watchDeadline: () => undefined,
      resolve: (reply) => this.received.push(`${name}: ${textOf(reply)}`),
      resolveFrom: (replies, from, to) => this.received.push(`${name}: ${textOf(replies.subarray(from, to))}`),
      reject: ({ reason, maybeExecuted }) => this.received.push(`${name}: ${reason}${maybeExecuted ? '?' : ''}`),
    };
    this.gatherer.add(put, timeoutMs);
  }
}

function textOf(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString();
}

const UNENCODABLE = 'unencodable';

describe('metadata/client: commands of one event-loop iteration', () => {
  it('share a call, and each gets its own reply', async () => {
    const { sent, received } = await gathered((given) => ['a', 'b', 'c'].map((name) => given.add(name)));
    expect(sent.map(({ commands }) => commands)).to.deep.equal([['a', 'b', 'c']]);
    sent[0]?.settle.resolve(encodeByteList(['1', '2', '3'].map((text) => Buffer.from(text))));
    expect(received).to.deep.equal(['a: 1', 'b: 2', 'c: 3']);
  });

  it('are sent without a list when there is only one', async () => {
    const { sent, received } = await gathered((given) => given.add('a'));
    expect(sent.map(({ commands }) => commands)).to.deep.equal([['a']]);
    sent[0]?.settle.resolve(Buffer.from('1'));
    expect(received).to.deep.equal(['a: 1']);
  });

  it('never form a list that is too large for a lane', async () => {
    for (let size = 190; size < 400; size += 1) {
      const { sent } = await gathered((given) => {
        for (let put = 0; put < 256; put += 1) given.add('x'.repeat(size));
      });
      const list = encodeByteList((sent[0]?.commands ?? []).map((text) => Buffer.from(text)));
      expect(encodedBytes(encodeMessage(list)), `puts of ${size} bytes`).to.be.at.most(LANE_PAYLOAD_MAX);
    }
  });

  it('are split over several calls when they are many or large', async () => {
    const many = await gathered((given) => {
      for (let i = 0; i < 600; i += 1) given.add(`${i}`);
    });
    expect(many.sent.map(({ commands }) => commands.length)).to.deep.equal([256, 256, 88]);
    const long = await gathered((given) => {
      for (let i = 0; i < 10; i += 1) given.add('x'.repeat(8_000));
    });
    for (const { commands } of long.sent) {
      expect(commands.join('').length).to.be.below(LIMITS.laneFrameBytesMax);
    }
    expect(long.sent.flatMap(({ commands }) => commands).length).to.equal(10);
  });

  it('share the longest timeout, unless theirs is much shorter', async () => {
    const { sent } = await gathered((given) => {
      given.add('a', 1_000);
      given.add('b', 800);
      given.add('c', 10_000);
    });
    expect(sent.map(({ commands, timeoutMs }) => [commands, timeoutMs])).to.deep.equal([
      [['a', 'b'], 1_000],
      [['c'], 10_000],
    ]);
    const falling = await gathered((given) => {
      for (const timeoutMs of [4_000, 2_000, 1_000, 500]) given.add('x', timeoutMs);
    });
    expect(falling.sent.map(({ commands, timeoutMs }) => [commands.length, timeoutMs])).to.deep.equal([
      [2, 4_000],
      [2, 1_000],
    ]);
  });

  it('all get the error of their call', async () => {
    const { sent, received } = await gathered((given) => ['a', 'b'].map((name) => given.add(name)));
    sent[0]?.settle.reject(RpcError.of('NO_LEADER', 'none'));
    expect(received).to.deep.equal(['a: NO_LEADER', 'b: NO_LEADER']);
  });

  it('are sent without one that cannot be encoded', async () => {
    const { sent } = await gathered((given) => {
      given.add('a');
      expect(() => given.add(UNENCODABLE))
        .to.throw(RpcError)
        .with.property('reason', 'KV_INVALID');
      given.add('b');
    });
    expect(sent.map(({ commands }) => commands)).to.deep.equal([['a', 'b']]);
    const alone = await gathered((given) => expect(() => given.add(UNENCODABLE)).to.throw(RpcError));
    expect(alone.sent).to.deep.equal([]);
  });

  it('may have been executed when the answer is not a list with one reply for each', async () => {
    for (const answer of [Buffer.from('x'), encodeByteList([Buffer.from('1')])]) {
      const { sent, received } = await gathered((given) => ['a', 'b'].map((name) => given.add(name)));
      sent[0]?.settle.resolve(answer);
      expect(received).to.deep.equal(['a: PEER_VIOLATION?', 'b: PEER_VIOLATION?']);
    }
  });
});

async function gathered(add: (gathering: Gathering) => void): Promise<Gathering> {
  const gathering = new Gathering();
  add(gathering);
  await Promise.resolve();
  return gathering;
}

describe('metadata/client: calls of one event-loop iteration', () => {
  it('reach the leader in order, whether or not they can share a call', async () => {
    const cluster = new MetadataCluster();
    const { metadata } = cluster.connect();
    await cluster.run(metadata.put('k', 'warm'));
    const long = 'x'.repeat(20_000);
    const last = metadata.put('k', 'last');
    const done = [
      metadata.put('a', 'short'),
      metadata.put('a', long),
      metadata.put('b', long),
      metadata.put('b', 'short'),
    ];
    await cluster.run(Promise.all([...done, last]));
    expect((await cluster.run(metadata.get('a')))?.text()).to.equal(long);
    expect((await cluster.run(metadata.get('b')))?.text()).to.equal('short');
    await cluster.close();
  });
});

describe('metadata: replies to a list of commands', () => {
  const unknown = RpcError.of('PROPOSAL_UNKNOWN', 'no answer');
  const lost = RpcError.of('PROPOSAL_LOST', 'the leader changed');
  const cases: readonly [string, readonly (string | RpcError)[], string][] = [
    ['are a list when all have one', ['1', '2'], '1,2'],
    ['are an error when none was executed', [lost, lost], 'PROPOSAL_LOST'],
    ['are an error that leaves open what was executed when another was', ['1', lost], 'PROPOSAL_UNKNOWN?'],
    ['are an error that leaves it open when that of one does', [lost, unknown, lost], 'PROPOSAL_UNKNOWN?'],
  ];
  for (const [fact, ends, expected] of cases) {
    it(fact, async () => {
      const received: string[] = [];
      const pending = ends.map((end) =>
        end instanceof RpcError ? Promise.reject(end) : Promise.resolve(Buffer.from(end)),
      );
      await settleList(pending, {
        resolve: (list) => received.push((decodeByteList(list) ?? []).map(textOf).join()),
        reject: ({ reason, maybeExecuted }) => received.push(`${reason}${maybeExecuted ? '?' : ''}`),
      });
      expect(received).to.deep.equal([expected]);
    });
  }
});

describe('metadata store: lists of requests', () => {
  let cluster: MetadataCluster;
  beforeEach(async () => {
    cluster = new MetadataCluster();
    await cluster.run(
      cluster.leader.store.execute({ type: 'grantLease', ttlMs: 60_000, nowMs: 0 }, { origin: 'user' }),
    );
  });
  afterEach(() => cluster.close());

  const execute = (node: 'leader' | 'follower', list: Uint8Array): Promise<Uint8Array> =>
    cluster.run(
      new Promise((resolve, reject) => cluster[node].store.submitAllEncoded(list, undefined, { resolve, reject })),
    );
  const stamped = (command: KvCommand, sequence: number): Uint8Array =>
    encodeRequest({ command, origin: 'user', session: { id: 1, sequence, acknowledged: 0 } });
  const typesOf = (replies: Uint8Array): string[] =>
    (decodeByteList(replies) ?? []).map((reply) => decodeReply(reply).answer.type);

  for (const node of ['leader', 'follower'] as const) {
    it(`are executed in order at a ${node}, each once and with its own reply`, async () => {
      const list = encodeByteList([
        stamped(put('a'), 1),
        stamped(put(''), 2),
        stamped(put('b'), 3),
        stamped(put('a'), 1),
      ]);
      const replies = await execute(node, list);
      expect(typesOf(replies)).to.deep.equal(['put', 'error', 'put', 'put']);
      const { items } = cluster.leader.store.machine.range(
        { type: 'range', range: prefixRange(''), limit: 0, revision: 0, keysOnly: true, countOnly: false },
        'user',
      );
      expect(items.map(({ key, version }) => `${key} ${version}`)).to.deep.equal(['a 1', 'b 1']);
      expect(typesOf(await execute(node, list))).to.deep.equal(['put', 'error', 'put', 'put']);
      expect(cluster.leader.store.machine.revision).to.equal(2);
    });

    it(`are rejected at a ${node} before anything is proposed, unless all are puts in a session`, async () => {
      const good = stamped(put('a'), 1);
      const session = { id: 1, sequence: 2, acknowledged: 0 };
      const range = { from: 'a', to: undefined };
      const ask = { type: 'range', range, limit: 0, revision: 0, keysOnly: false, countOnly: true } as const;
      for (const [command, origin, stamp] of [
        [put('b'), 'user', undefined],
        [put('b'), 'cluster', session],
        [{ ...put('b'), returnPrevious: true } as KvCommand, 'user', session],
        [{ type: 'delete', range, returnPrevious: false }, 'user', session],
        [ask, 'user', session],
        [{ type: 'txn', compare: [], thenOps: [ask], elseOps: [] }, 'user', session],
        [{ type: 'grantLease', ttlMs: 1_000, nowMs: 0 }, 'user', session],
      ] as const) {
        const list = encodeByteList([good, encodeRequest({ command, origin, session: stamp })]);
        const error = await execute(node, list).catch((thrown: unknown) => RpcError.from(thrown));
        expect(error, `${command.type} ${origin}`).to.have.property('reason', 'INPUT_INVALID');
      }
      expect(cluster.leader.store.machine.revision).to.equal(0);
    });

    it(`are rejected at a ${node} when they are malformed, empty or too many`, async () => {
      const tooMany = Array.from({ length: LIMITS.kvSessionCommandsMax + 1 }, (_, at) => stamped(put('a'), at + 1));
      for (const [list, reason] of [
        [Buffer.from('nonsense'), 'INPUT_INVALID'],
        [Buffer.alloc(0), 'INPUT_INVALID'],
        [encodeByteList([]), 'INPUT_INVALID'],
        [Buffer.from([0xff, 0xff, 0xff, 0xff]), 'INPUT_INVALID'],
        [encodeByteList([stamped(put('a'), 1), Buffer.alloc(0)]), 'INPUT_INVALID'],
        [encodeByteList(tooMany), 'KV_TOO_LARGE'],
        [encodeByteList([Buffer.alloc(LIMITS.kvCommandBytesMax)]), 'KV_TOO_LARGE'],
      ] as const) {
        const error = await execute(node, list).catch((thrown: unknown) => RpcError.from(thrown));
        expect(error).to.have.property('reason', reason);
      }
    });
  }
});
