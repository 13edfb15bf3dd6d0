import { FlotillaError, isRecord } from '../base/index.js';
import { PRESET_NAMES, PRESETS, type PresetName } from './presets.js';
import type { Options } from './schema/options.js';

/**
 * Merges options key by key: `flags` override `file`, and `file` overrides the preset. A value of `undefined` overrides
 * nothing. An option that applies to all traffic classes also overrides the preset's per-class values. The result is
 * validated by the node that receives it.
 *
 * @param preset name of a preset, or `undefined` for none
 * @throws FlotillaError `OPTION_INVALID` when the preset does not exist
 */
export function mergeOptions(preset: string | undefined, file: Options | undefined, flags?: Options): Options {
  const given = merge<Options>(file ?? {}, flags ?? {});
  return merge(preset === undefined ? {} : withoutOverridden(PRESETS[presetName(preset)], given), given);
}

/** Returns a preset without the per-class options that would shadow a general option set by the user. */
function withoutOverridden(preset: Options, given: Options): Options {
  const overridden = new Set<string>();
  if (given.transport?.connectionWindowBytes !== undefined) overridden.add('windowBytes');
  if (given.transport?.streamsMax !== undefined) overridden.add('streamsMax');
  if (given.transport?.keepAliveMs !== undefined) overridden.add('keepAliveMs');
  if (given.rpc?.timeoutMs !== undefined) overridden.add('timeoutMs');
  if (overridden.size === 0 || preset.network === undefined) return preset;
  const network = Object.entries(preset.network).map(([name, value]) => {
    if (!isRecord(value)) return [name, value];
    return [name, Object.fromEntries(Object.entries(value).filter(([key]) => !overridden.has(key)))];
  });
  return { ...preset, network: Object.fromEntries(network) };
}

/** @throws FlotillaError `OPTION_INVALID`, which names `option`, when there is no such preset */
export function presetName(value: unknown, option = 'option preset'): PresetName {
  const name = PRESET_NAMES.find((known) => known === value);
  if (name !== undefined) return name;
  throw new FlotillaError(
    'OPTION_INVALID',
    `${option} is ${JSON.stringify(value)}; allowed: ${PRESET_NAMES.join(', ')}`,
  );
}

function merge<T extends object>(base: T, overrides: T): T {
  const result = { ...base } as Record<string, unknown>;
  for (const [key, value] of Object.entries(overrides)) {
    if (value === undefined) continue;
    const previous = result[key];
    result[key] = isRecord(previous) && isRecord(value) ? merge(previous, value) : value;
  }
  return result as T;
}
