import { type Command, Option } from 'commander';
import type { KeySelector, ReadOptions } from '../../metadata/index.js';
import { UsageError } from '../failure.js';
import { oneOf, wholeNumber } from '../input/flags.js';
import { addConnect, type ConnectFlags, commandTimeoutFlag } from '../input/shared-options.js';

export interface KvFlags extends ConnectFlags {
  readonly timeout: number;
}

export interface ReadFlags extends KvFlags {
  readonly consistency?: NonNullable<ReadOptions['consistency']>;
  readonly revision?: number;
}

/** Adds the flags of all subcommands of `kv` except `watch`, which runs until it is stopped. */
export function addKv(command: Command): Command {
  return addConnect(command).addOption(commandTimeoutFlag('the whole command', 10_000));
}

export function addRead(command: Command): Command {
  const levels = ['linearizable', 'lease', 'eventual'];
  const what = `guarantee for the read, from strongest to cheapest: ${levels.join(', ')}`;
  return addKv(command)
    .addOption(new Option('--consistency <LEVEL>', what).default('linearizable').argParser(oneOf(levels)))
    .option(
      '--revision <N>',
      'read the state as it was after this revision (default: the latest)',
      wholeNumber(1, MAX_REVISION),
    );
}

export function readOptions({ consistency, revision, timeout: timeoutMs }: ReadFlags): ReadOptions {
  return { consistency, revision, timeoutMs };
}

export interface SelectionFlags {
  readonly from?: string;
  readonly to?: string;
}

export function addSelection(command: Command): Command {
  return command
    .argument('[PREFIX]', 'select the keys that begin with PREFIX (default: all keys)')
    .option('--from <KEY>', 'instead of PREFIX: select keys from this one on (default: the first key)')
    .option('--to <KEY>', 'instead of PREFIX: select keys before this one (default: up to the last key)');
}

/** @throws UsageError when PREFIX is given together with --from or --to */
export function selectionOf(prefix: string | undefined, { from, to }: SelectionFlags): KeySelector {
  if (from === undefined && to === undefined) return { prefix: prefix ?? '' };
  if (prefix !== undefined) {
    throw new UsageError(`PREFIX '${prefix}' cannot be used with option '--${from === undefined ? 'to' : 'from'}'`);
  }
  return { from: from ?? '', to };
}

export const MAX_REVISION = Number.MAX_SAFE_INTEGER;
