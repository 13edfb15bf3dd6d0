/** Attacks by the holder of one client certificate, with requests whose cost is hidden in their ranges and steps. */
import type { TxnStep } from '../../../src/metadata/protocol/command.js';
import { encodeRequest } from '../../../src/metadata/protocol/command-codec.js';
import { FRAME } from '../../../src/rpc/wire/frame.js';
import { frame, message, open } from '../../integration/rpc/raw-peer.js';
import { del, range } from '../../unit/metadata/machine/kv-harness.js';
import { type Attack, holdsWithin, PATIENT_MS, pause } from './attack.js';
import { connections } from './call-attacks.js';
import { withKeys } from './metadata-attacks.js';
import type { Target } from './target.js';

const ANSWERED = 'all are answered';

export const deletedKeys: Attack = {
  name: 'transactions that skip the same deleted keys 127 times',
  expected: 'the transactions are refused',
  async run(target) {
    await withKeys(target, 'sexton', async () => undefined);
    await using client = await target.client('sexton');
    const reads = Array.from({ length: 127 }, () => ({ get: { prefix: 'attack/' } }));
    const txn = () => client.metadata.txn({ do: [{ put: 'mark', value: '' }, ...reads] }, { timeoutMs: PATIENT_MS });
    const outcomes = await Promise.allSettled(Array.from({ length: 20 }, txn));
    const reasons = new Set(outcomes.map((one) => (one.status === 'rejected' ? one.reason.reason : 'executed')));
    return [...reasons].join() === 'KV_TOO_LARGE' ? this.expected : `outcomes: ${[...reasons].join()}`;
  },
};

export const oddRanges: Attack = {
  name: 'ranges of 4 KB whose common prefix is hard to find',
  expected: ANSWERED,
  run(target) {
    const reads = [range({ from: `x${'\xff'.repeat(4_095)}`, to: 'z' }), range(`${'\x80'.repeat(4_090)}a/`)];
    return sendTransactions(target, Array.from({ length: 64 }, () => reads).flat());
  },
};

export const endlessSteps: Attack = {
  name: 'transactions of 500,000 steps',
  expected: ANSWERED,
  run(target) {
    let thenOps: TxnStep[] = new Array(500_000).fill(del({ from: 'x', to: undefined }));
    for (let depth = 1; depth < 16; depth += 1) thenOps = [{ type: 'txn', compare: [], thenOps, elseOps: [] }];
    return sendTransactions(target, thenOps);
  },
};

export const watchedDelete: Attack = {
  name: '500 watches of deletes of 5,000 keys',
  expected: 'calls go on',
  dependsOnEngine: true,
  async run(target) {
    await withKeys(target, 'mourner', async () => {
      for (const client of await connections(target, 'onlooker', 'd1', 1, 65_536)) {
        for (let id = 1; id <= 500; id += 1) {
          const watch = client.open();
          const start = message({ from: 'attack/', to: 'attack0', withPrevious: true });
          client.send(watch, open('flotilla.metadata.watch', id), frame(FRAME.MESSAGE, 0, id, start));
          watch.stream.pause();
        }
      }
      await pause(1_000);
    });
    await pause(4_000);
    return this.expected;
  },
};

/** Sends the transaction on three connections, bypassing client-side validation. */
async function sendTransactions(target: Target, thenOps: readonly TxnStep[]): Promise<string> {
  const command = { type: 'txn', compare: [], thenOps, elseOps: [] } as const;
  const request = frame(FRAME.MESSAGE, 0, 1, message(encodeRequest({ command, origin: 'user', session: undefined })));
  const calls = (await connections(target, 'pedant', 'd1', 3)).map((client) => {
    const call = client.open();
    client.send(call, open('flotilla.metadata.execute', 1), request);
    call.stream.end();
    return call;
  });
  const areAnswered = await holdsWithin(PATIENT_MS, () => calls.every(({ data }) => data.length > 0));
  await pause(2_000);
  return areAnswered ? ANSWERED : 'some have no answer';
}
