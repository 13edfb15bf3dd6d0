import { type EtcdAccountRecord, type EtcdAccounts, etcdAccountKey } from '../../access/index.js';
import { KeyedSemaphore } from '../../base/index.js';
import { jsonPut, singleKey, type TxnOp } from '../../metadata/index.js';
import type { EtcdContext } from '../context.js';
import { etcdError, etcdErrorOf } from '../errors.js';
import type { Changes } from './changes.js';

/**
 * Writes changes of users and roles. Each transaction also writes the state record, and succeeds only if that record is unchanged
 * since the changes were derived. This serializes concurrent changes at different directors.
 */
export class AccountWriter {
  private readonly context: EtcdContext;
  private readonly queue = new KeyedSemaphore();

  constructor(context: EtcdContext) {
    this.context = context;
  }

  /**
   * Resolves when this director enforces the result.
   *
   * @param plan is called with the latest accounts, again after each conflict
   * @throws GrpcError
   */
  async change(plan: (accounts: EtcdAccounts) => Changes, timeoutMs: number): Promise<void> {
    const { host } = this.context;
    const endMs = host.clock.nowMs() + timeoutMs;
    const leftMs = (): number => {
      const ms = endMs - host.clock.nowMs();
      if (ms <= 0) throw etcdError('timeout');
      return ms;
    };
    await this.queue.run('', async () => {
      await this.context.barrier(leftMs());
      for (let isDone = false; !isDone;) {
        const changes = plan(host.accounts());
        if (changes.length === 0) return;
        isDone = (await this.write(changes.slice(0, CHANGES_PER_TXN), leftMs())) && changes.length <= CHANGES_PER_TXN;
        await this.context.barrier(leftMs());
      }
    });
  }

  /** Returns false after a conflict. Call it in the same event-loop iteration in which the changes were derived. */
  private async write(changes: Changes, timeoutMs: number): Promise<boolean> {
    const { store, accounts } = this.context.host;
    const { isEnabled, revision, enabledAt } = accounts();
    const counted = { type: 'state', value: { isEnabled, revision: revision + 1, enabledAt } } as const;
    const records = changes.some(({ type }) => type === 'state') ? changes : [...changes, counted];
    const key = etcdAccountKey(counted);
    try {
      const operand = store.machine.get(key)?.modRevision ?? 0;
      const compare = [{ target: 'modRevision', key, operator: '=', operand }] as const;
      const { answer } = await store.execute(
        { type: 'txn', compare, thenOps: records.map(opOf), elseOps: [] },
        { timeoutMs },
      );
      return answer.type === 'txn' && answer.succeeded;
    } catch (error) {
      throw etcdErrorOf(error);
    }
  }
}

function opOf(record: EtcdAccountRecord): TxnOp {
  const key = etcdAccountKey(record);
  if (record.value === undefined) return { type: 'delete', range: singleKey(key), returnPrevious: false };
  return jsonPut(key, record.value);
}

/** Deleting a role changes all users that have it. */
const CHANGES_PER_TXN = 100;
