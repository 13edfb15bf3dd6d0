import { inspect } from 'node:util';
import type { Command } from 'commander';
import {
  type ActorOwner,
  type ActorTypeStatus,
  inspectActor,
  inspectActorType,
  listActorTypes,
} from '../../actors/index.js';
import type { Metadata } from '../../metadata/index.js';
import { withClient } from '../connect-client.js';
import { CommandFailure, EXIT_OK, type Finish } from '../failure.js';
import { addConnect, type ConnectFlags } from '../input/shared-options.js';
import { formatBytes, formatCount, formatPairs, formatTable, orDash, type TableColumn } from '../output/format.js';
import { print, printJson } from '../output/print.js';

export function addActors(program: Command, finish: Finish): void {
  const command = program
    .command('actors')
    .description('List the actor types with their owners, or show the owner and saved state of one actor.')
    .argument('[TYPE]', 'show only this actor type')
    .argument('[KEY]', 'show this actor');
  addConnect(command).action((type: string | undefined, key: string | undefined, flags: ConnectFlags) =>
    finish(
      withClient(flags, {}, async ({ metadata }) => {
        const types = type === undefined ? await listActorTypes(metadata) : [await knownType(metadata, type)];
        if (type !== undefined && key !== undefined) await printActor(metadata, type, key, flags);
        else if (flags.json) printJson(types);
        else print(types.length === 0 ? NO_TYPES : formatTable(COLUMNS, types.flatMap(rowsOf)));
        return EXIT_OK;
      }),
    ),
  );
}

async function knownType(metadata: Metadata, name: string): Promise<ActorTypeStatus> {
  const type = await inspectActorType(metadata, name);
  if (type.owners.length > 0 || type.storedActors > 0) return type;
  throw new CommandFailure(
    `the actor type ${JSON.stringify(name)} has no workers and no state; see \`flotilla actors\``,
  );
}

async function printActor(metadata: Metadata, type: string, key: string, { json }: ConnectFlags): Promise<void> {
  const actor = await inspectActor(metadata, type, key);
  if (json) return printJson(actor);
  const { shard, owner, stored } = actor;
  const state = stored === undefined ? NO_STATE : `version ${stored.version}, ${formatBytes(stored.sizeBytes)}`;
  print(
    formatPairs([
      ['shard', String(shard)],
      ['owner', owner ?? '-'],
      ['state', state],
    ]),
  );
  // Unlike JSON, this tells a Map, a Date or a bigint from other values.
  if (stored !== undefined) print(inspect(stored.state, { depth: null, maxArrayLength: null, maxStringLength: null }));
}

interface Row {
  readonly type: ActorTypeStatus;
  /** Missing in the row of the shards without an owner. */
  readonly owner?: ActorOwner;
}

function rowsOf(type: ActorTypeStatus): Row[] {
  return [...type.owners.map((owner) => ({ type, owner })), ...(type.unownedShards > 0 ? [{ type }] : [])];
}

const COLUMNS: readonly TableColumn<Row>[] = [
  { title: 'TYPE', value: ({ type }) => type.name },
  {
    title: 'STORED ACTORS',
    value: ({ type, owner }) => (owner === type.owners[0] ? formatCount(type.storedActors) : ''),
  },
  {
    title: 'OWNER',
    value: ({ owner }) => orDash(owner, ({ worker, isDraining }) => (isDraining ? `${worker} (draining)` : worker)),
  },
  { title: 'SHARDS', value: ({ type, owner }) => String(owner?.shards ?? type.unownedShards) },
  { title: 'VERSION', value: ({ owner }) => orDash(owner?.version, String) },
];

const NO_TYPES = 'No worker serves actors. A worker that lacks permission for its actors reports that in its log.';
const NO_STATE = 'none in the key-value store: it has not saved, was cleared, or its type has a custom store';
