/** Attacks by the holder of one client certificate, with small but expensive metadata requests. */
import type { Metadata } from '../../../src/index.js';
import { FRAME } from '../../../src/rpc/wire/frame.js';
import { frame, message, open } from '../../integration/rpc/raw-peer.js';
import { type Attack, PATIENT_MS, pause } from './attack.js';
import { connections } from './call-attacks.js';
import type { Target } from './target.js';

const PATIENT = { timeoutMs: PATIENT_MS };
const KEYS = 30_000;
const SELECTION = { prefix: 'attack/' } as const;

/** Writes many keys, and then attacks with the client that wrote them. */
export async function withKeys(
  target: Target,
  id: string,
  attack: (metadata: Metadata) => Promise<void>,
): Promise<void> {
  const client = await target.client(id);
  try {
    const { metadata } = client;
    const value = Buffer.alloc(50);
    for (let at = 0; at < KEYS; at += 100) {
      const puts = Array.from({ length: 100 }, (_, i) => ({ put: `attack/${at + i}`, value }));
      await metadata.txn({ do: puts }, PATIENT);
    }
    await attack(metadata);
    for (let deleted = 1; deleted > 0;) {
      const { items } = await metadata.range(SELECTION, { ...PATIENT, limit: 5_000, keysOnly: true });
      const last = items.at(-1);
      deleted =
        last === undefined ? 0 : (await metadata.delete({ from: 'attack/', to: `${last.key}!` }, PATIENT)).deleted;
    }
  } finally {
    await client.close();
  }
}

export const longReads: Attack = {
  name: 'counts of all keys, in transactions and alone',
  expected: 'the transactions are refused',
  async run(target) {
    const reasons = new Set<string>();
    await withKeys(target, 'counter', async (metadata) => {
      const counts = Array.from({ length: 128 }, () => ({ get: SELECTION, countOnly: true }));
      const txns = Array.from({ length: 20 }, () => metadata.txn({ do: counts }, PATIENT));
      for (const outcome of await Promise.allSettled(txns)) {
        reasons.add(outcome.status === 'rejected' ? outcome.reason.reason : 'executed');
      }
      await Promise.allSettled(Array.from({ length: 500 }, () => metadata.count(SELECTION, { timeoutMs: 5_000 })));
    });
    return [...reasons].join() === 'KV_TOO_LARGE' ? this.expected : `outcomes: ${[...reasons].join()}`;
  },
};

export const longTransactions: Attack = {
  name: 'transactions that read 2 MB each',
  expected: 'calls go on',
  dependsOnEngine: true,
  async run(target) {
    const client = await target.client('reader');
    try {
      const { metadata } = client;
      await metadata.put('large', Buffer.alloc(1_000_000), PATIENT);
      const reads = Array.from({ length: 2 }, () => ({ get: 'large' }) as const);
      for (let round = 0; round < 3; round += 1) {
        await Promise.allSettled(Array.from({ length: 500 }, () => metadata.txn({ do: reads })));
      }
      await metadata.delete('large', PATIENT);
    } finally {
      await client.close();
    }
    return this.expected;
  },
};

export const repeatedReads: Attack = {
  name: 'transactions that read the same keys 128 times',
  expected: 'the transactions are refused',
  async run(target) {
    const reasons = new Set<string>();
    await withKeys(target, 'repeater', async (metadata) => {
      const reads = Array.from({ length: 128 }, () => ({ get: { prefix: 'attack/1' } }) as const);
      for (const outcome of await Promise.allSettled(Array.from({ length: 500 }, () => metadata.txn({ do: reads })))) {
        reasons.add(outcome.status === 'rejected' ? outcome.reason.reason : 'executed');
      }
    });
    return reasons.has('executed') ? 'some are executed' : this.expected;
  },
};

export const oldWatches: Attack = {
  name: 'watches of the whole history',
  expected: 'calls go on',
  async run(target) {
    await withKeys(target, 'historian', async (metadata) => {
      const ending = AbortSignal.timeout(4_000);
      const watches = Array.from({ length: 300 }, async () => {
        for await (const _ of metadata.watch(SELECTION, { fromRevision: 1, signal: ending }).batches());
      });
      await Promise.allSettled(watches);
    });
    return this.expected;
  },
};

export const unreadEvents: Attack = {
  name: '200 watches of long values that nobody reads',
  expected: 'calls go on',
  dependsOnEngine: true,
  async run(target) {
    const sleepers = await connections(target, 'dozer', 'd1', 20, 65_536);
    for (const sleeper of sleepers) {
      for (let id = 1; id <= 10; id += 1) {
        const watch = sleeper.open();
        const start = message({ from: 'large', to: 'large\0', withPrevious: false });
        sleeper.send(watch, open('flotilla.metadata.watch', id), frame(FRAME.MESSAGE, 0, id, start));
        watch.stream.pause();
      }
    }
    const client = await target.client('writer');
    try {
      await pause(500);
      for (let round = 0; round < 5; round += 1) await client.metadata.put('large', Buffer.alloc(1_000_000), PATIENT);
      await pause(4_000);
      await client.metadata.delete('large', PATIENT);
    } finally {
      await client.close();
    }
    return this.expected;
  },
};
