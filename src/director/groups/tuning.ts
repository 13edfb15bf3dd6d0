import { FlotillaError, type Logger, RpcError } from '../../base/index.js';
import { parseOptions, type RaftSettings } from '../../config/index.js';
import {
  type KeyValue,
  type MetadataStore,
  RESERVED_PREFIX,
  readJson,
  WatchedRecords,
  writeRecord,
} from '../../metadata/index.js';
import type { RaftGroupOptions } from '../../raft/index.js';
import { groupOptions } from './options.js';

/** The options that can change while the cluster runs. */
export const TUNABLE = [
  'raft.batch.enabled',
  'raft.batch.commandsMax',
  'raft.batch.bytesMax',
  'raft.batch.sizeThreshold',
  'raft.batch.timeThresholdMs',
  'raft.read.sizeThreshold',
  'raft.read.timeThresholdMs',
  'raft.persistence.flushThreshold',
  'raft.persistence.flushIntervalMs',
] as const;

type Store = Pick<MetadataStore, 'execute' | 'group' | 'machine' | 'watch'>;

/**
 * The options of this director's Raft groups, some of which can change at run time. Each value that an operator sets is
 * a metadata record. It applies to all directors and overrides their own options until it is reset.
 */
export class GroupTuning {
  /** The groups read these options whenever they need them. */
  readonly options: RaftGroupOptions;
  private readonly settings: RaftSettings;
  private readonly logger: Logger;
  private store: Store | undefined;
  private records: WatchedRecords<unknown> | undefined;

  constructor(settings: RaftSettings, logger: Logger) {
    this.settings = settings;
    this.logger = logger;
    this.options = groupOptions(settings);
  }

  /** Follows the records in the metadata from now on. */
  follow(store: Store): void {
    this.store = store;
    const decode = ({ value }: KeyValue): unknown => readJson(value, (json) => json);
    this.records = new WatchedRecords(store, TUNING_PREFIX, decode, () => this.apply());
    this.apply();
  }

  /** The values that operators have set, by option name. */
  get changes(): Readonly<Record<string, unknown>> {
    return Object.fromEntries(this.records?.records ?? []);
  }

  /**
   * Sets options for all directors; `null` resets one.
   *
   * @throws RpcError `INPUT_INVALID` for an option that cannot change or a value that is not allowed, and as
   * `MetadataStore.execute`
   */
  async change(changes: Readonly<Record<string, unknown>>): Promise<void> {
    for (const [option, value] of Object.entries(changes)) check(option, value);
    const { store } = this;
    if (store === undefined) return;
    for (const [option, value] of Object.entries(changes))
      await writeRecord(store, TUNING_PREFIX + option, value ?? undefined);
  }

  close(): void {
    this.records?.close();
  }

  private apply(): void {
    let { settings } = this;
    for (const [option, value] of Object.entries(this.changes)) {
      const problem = problemOf(option, value);
      if (problem === undefined) settings = withOption(settings, option, value);
      else this.logger.warn({ option, value }, `a changed option is ignored: ${problem}`);
    }
    const { batch, read, flush } = groupOptions(settings);
    Object.assign(this.options, { batch, read, flush });
  }
}

/** @throws RpcError `INPUT_INVALID` */
function check(option: string, value: unknown): void {
  const problem = value === null && isTunable(option) ? undefined : problemOf(option, value);
  if (problem !== undefined) throw RpcError.of('INPUT_INVALID', problem);
}

/** Describes why an option value is invalid; `undefined` if it is valid. */
function problemOf(option: string, value: unknown): string | undefined {
  if (!isTunable(option)) return `option ${option} cannot change at run time; these can: ${TUNABLE.join(', ')}`;
  try {
    parseOptions(nestByPath(option, value));
    return undefined;
  } catch (error) {
    return error instanceof FlotillaError ? error.message : String(error);
  }
}

function isTunable(option: string): boolean {
  return TUNABLE.some((known) => known === option);
}

/** Returns the settings with another value for one option. The value may be text with a unit, as in a file. */
function withOption(settings: RaftSettings, option: string, value: unknown): RaftSettings {
  const [, group = '', name = ''] = option.split('.');
  const parsed = parseOptions(nestByPath(option, value)).raft as unknown as Record<string, Record<string, unknown>>;
  const present = settings as unknown as Record<string, Record<string, unknown>>;
  return { ...settings, [group]: { ...present[group], [name]: parsed[group]?.[name] } };
}

function nestByPath(option: string, value: unknown): object {
  return option.split('.').reduceRight<unknown>((inner, key) => ({ [key]: inner }), value) as object;
}

const TUNING_PREFIX = `${RESERVED_PREFIX}tuning/`;
