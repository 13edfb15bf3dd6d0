import { type AccessRule, ADMINISTER, CLIENT_RIGHTS } from '../../access/index.js';
import { type MetadataStore, type PutOp, RESERVED_PREFIX } from '../../metadata/index.js';
import type { DirectorDirectory } from '../../registry/index.js';
import type { DirectorStorage } from '../storage.js';

/** The permissions that Flotilla 0.1.0, which has no access rules, gives to every client unless `operators` is set. */
export const INHERITED_RULE: AccessRule = { who: 'client:*', rights: [...CLIENT_RIGHTS, ADMINISTER] };

export interface InheritanceDependencies {
  readonly metadata: Pick<MetadataStore, 'execute' | 'group' | 'machine'>;
  readonly directory: Pick<DirectorDirectory, 'list'>;
  readonly storage: Pick<DirectorStorage, 'initialState'>;
}

/**
 * Stores {@link INHERITED_RULE} under `key` if the data comes from 0.1.0: a director of that release is in the directory, or the
 * cluster was bootstrapped from one of its backups. This happens once per cluster, so a rule that was removed stays removed, and it
 * never replaces a rule. The transaction uses only commands of level 1, which directors of 0.1.0 apply too.
 *
 * Call it before this director publishes its record. That may overwrite the last record of 0.1.0, and lets the feature level rise.
 *
 * @param hasRules whether the metadata has rules. Then a backup is not from 0.1.0, even if it names no release
 * @throws RpcError as `MetadataStore.execute` and `ReplicatedGroup.readBarrier`
 */
export async function inheritRule(deps: InheritanceDependencies, key: string, hasRules: boolean): Promise<void> {
  const { metadata, directory, storage } = deps;
  await metadata.group.readBarrier('linearizable');
  // All directors of such a cluster have enforced access rules.
  if (metadata.machine.level > 1) return;
  if (!directory.list().some(({ commandLevel }) => commandLevel === 1)) {
    const backup = hasRules ? undefined : await storage.initialState();
    if (backup === undefined || backup.release !== undefined) return;
  }
  const done = put(DONE_KEY, true);
  await metadata.execute({
    type: 'txn',
    compare: [DONE_KEY, key].map((absent) => ({ target: 'version', key: absent, operator: '=', operand: 0 })),
    thenOps: [put(key, INHERITED_RULE.rights), done],
    elseOps: [done],
  });
  await metadata.group.readBarrier('linearizable');
}

function put(key: string, content: unknown): PutOp {
  return { type: 'put', key, value: Buffer.from(JSON.stringify(content)), lease: 0, returnPrevious: false };
}

const DONE_KEY = `${RESERVED_PREFIX}inherited/access`;
