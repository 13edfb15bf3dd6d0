import { expect } from 'chai';
import { Prng, RpcError } from '../../../../src/base/index.js';
import type { MetadataBackend } from '../../../../src/metadata/backend.js';
import { Histories } from '../../../../src/metadata/client/history.js';
import { CommandBatcher } from '../../../../src/metadata/client/requests/command-batcher.js';
import {
  CommandCall,
  type CommandHost,
  type CommandRequest,
  runCommand,
} from '../../../../src/metadata/client/requests/command-call.js';
import type { KvAnswer } from '../../../../src/metadata/protocol/reply.js';
import { encodeReply } from '../../../../src/metadata/protocol/reply-encoder.js';
import { SimulatedClock } from '../../../../src/testing/index.js';

/** The result of a command when a director answers it with `bytes`. */
async function answeredWith(bytes: Uint8Array): Promise<unknown> {
  const backend: Pick<MetadataBackend, 'execute'> = {
    execute: (_request, _timeoutMs, settle) => settle.resolve(bytes),
  };
  const host = {
    backend: backend as MetadataBackend,
    clock: new SimulatedClock(),
    random: new Prng('x'),
    histories: new Histories(),
    batchers: { normal: new CommandBatcher(backend as MetadataBackend, 'normal') } as CommandHost['batchers'],
  };
  const request = {
    command: { type: 'compact', revision: 7 } as const,
    retry: 'idempotent' as const,
    consistency: undefined,
    priority: 'normal' as const,
    timeoutMs: 1_000,
    signal: undefined,
  };
  // An idempotent command needs no session and no queue.
  return await runCommand(host as Partial<CommandHost> as CommandHost, request).catch((error: unknown) => error);
}

function reply(answer: KvAnswer): Uint8Array {
  return encodeReply({ revision: 9, answer });
}

describe('metadata/client: the answer to a command', () => {
  it('is what the command asks for', async () => {
    const answer = { type: 'compacted', more: false } as const;
    expect(await answeredWith(reply(answer))).to.deep.equal({ revision: 9, answer });
  });

  it('becomes the error that it contains', async () => {
    const error = await answeredWith(reply({ type: 'error', reason: 'KV_COMPACTED', message: 'gone' }));
    expect(error).to.be.instanceOf(RpcError);
    expect(error).to.include({ reason: 'KV_COMPACTED', message: 'gone' });
  });

  it('tells the history its revision, also in a list of replies', () => {
    const host = { clock: new SimulatedClock(), histories: new Histories() } as Partial<CommandHost> as CommandHost;
    const command = { type: 'put', key: 'k', value: new Uint8Array(0), lease: 0, returnPrevious: false } as const;
    const request = { command, retry: 'idempotent', priority: 'normal', timeoutMs: 1_000 } as const;
    const bytes = reply({ type: 'put', previous: undefined });
    const ignore = (): void => undefined;
    const call = new CommandCall(host, { consistency: undefined, signal: undefined, ...request }, ignore, ignore);
    call.resolveFrom(bytes, 0, bytes.length);
    expect(host.histories.current.hasSeen(9)).to.equal(true);
  });

  for (const [fact, bytes, reason] of [
    ['is no answer when it is one to another command', reply({ type: 'revoked', keys: 1 }), 'PEER_VIOLATION'],
    ['is no answer when it cannot be read', Buffer.from('x'), 'MESSAGE_UNDECODABLE'],
  ] as const) {
    it(`${fact}: the command may be executed`, async () => {
      expect(await answeredWith(bytes)).to.include({ reason, maybeExecuted: true });
    });
  }
});

describe('metadata/client: a read that times out', () => {
  for (const [consistency, isLeaderless, reason] of [
    ['linearizable', true, 'NO_LEADER'],
    ['linearizable', false, 'DEADLINE'],
    ['eventual', true, 'DEADLINE'],
  ] as const) {
    it(`fails with ${reason} if it is ${consistency} and there is ${isLeaderless ? 'no' : 'a'} leader`, () => {
      const backend = { isLeaderless };
      const host = { backend, clock: new SimulatedClock(), random: new Prng('x'), histories: new Histories() };
      const request = { command: { type: 'range' }, retry: 'idempotent', consistency, timeoutMs: 0 } as CommandRequest;
      const reasons: string[] = [];
      const onError = (error: RpcError): void => void reasons.push(error.reason);
      new CommandCall(host as unknown as CommandHost, request, () => undefined, onError).reject(
        RpcError.of('DEADLINE', 'silent'),
      );
      expect(reasons).to.deep.equal([reason]);
    });
  }
});
