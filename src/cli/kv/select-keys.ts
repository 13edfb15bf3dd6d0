import type { Command } from 'commander';
import type { KeySelector } from '../../metadata/index.js';
import { UsageError } from '../failure.js';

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
