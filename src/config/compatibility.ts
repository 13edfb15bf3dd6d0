/**
 * The option `compatibility`. It only changes the defaults of ordinary options, through the table in this file. No other code
 * tests for a release.
 */
import type { Logger } from '../base/index.js';
import { choiceFromEnvironment } from './schema/field.js';
import { COMPATIBILITIES, type Compatibility, type Options } from './schema/options.js';

/**
 * The defaults in which a release differs from the current ones, by what takes the option. An option that a program sets
 * overrides them.
 */
export interface ReleaseDefaults {
  readonly nodes?: Options;
  readonly actors?: {
    readonly copyState: 'never' | 'always';
    readonly keepChanges?: boolean;
    readonly streamGraceMs?: number;
  };
  readonly jobs?: { readonly matchBy: 'id' };
  readonly pools?: { readonly whenBroken: 'fail' };
  readonly threads?: { readonly killPrograms: 'all' | 'none'; readonly terminateWithAddons?: boolean };
  readonly schedules?: { readonly abandonRuns: boolean; readonly strictCron: boolean };
  readonly gateway?: { readonly strictJson: boolean };
  readonly commands?: { readonly connectTimeoutMs: number };
  /** `Cluster.local` and `flotilla up`. */
  readonly developmentClusters?: { readonly workersMayCall: boolean };
}

/**
 * Returns the defaults that the option `compatibility` selects, or without it `FLOTILLA_COMPATIBILITY`.
 *
 * @throws FlotillaError `OPTION_INVALID` for an invalid environment variable
 */
export function releaseDefaults(compatibility?: Compatibility): ReleaseDefaults {
  return RELEASE_DEFAULTS[resolveCompatibility(compatibility)];
}

/** @throws FlotillaError `OPTION_INVALID` for an invalid environment variable */
export function resolveCompatibility(given: Compatibility | undefined): Compatibility {
  return given ?? choiceFromEnvironment(COMPATIBILITY_VARIABLE, COMPATIBILITIES, DEFAULT_COMPATIBILITY);
}

/** A process can inherit the variable unnoticed, so a node says at its start if it has other defaults. */
export function logCompatibility(
  { compatibility = DEFAULT_COMPATIBILITY }: Pick<Options, 'compatibility'>,
  logger: Logger,
): void {
  if (compatibility !== DEFAULT_COMPATIBILITY)
    logger.info({ compatibility }, 'using the defaults of an earlier release');
}

export const COMPATIBILITY_VARIABLE = 'FLOTILLA_COMPATIBILITY';

/** Later releases keep the defaults of this one. */
export const DEFAULT_COMPATIBILITY = '0.6';

const BEFORE_0_6 = {
  nodes: { rpc: { closeUnreadInput: 'immediately' } },
  jobs: { matchBy: 'id' },
} as const satisfies ReleaseDefaults;

const BEFORE_0_5 = {
  ...BEFORE_0_6,
  nodes: {
    rpc: {
      loadShedding: false,
      // These releases had more lanes, but tended to deliver a burst in order. Only a single lane does so reliably.
      lanes: 1,
      closeUnreadInput: 'never',
      discardOnAbort: false,
      abandonHandlers: false,
      alwaysReserveSlots: true,
      connectionsPerPeerMax: 1_024,
    },
    transport: { connectionsMax: 4_096 },
    balancing: { lapsedMsMax: 0, subsetSize: 0 },
  },
  pools: { whenBroken: 'fail' },
  commands: { connectTimeoutMs: 5_000 },
} as const satisfies ReleaseDefaults;

/** Security fixes have no option, so they apply to every row. */
export const RELEASE_DEFAULTS: Readonly<Record<Compatibility, ReleaseDefaults>> = {
  '0.6': {},
  '0.5': BEFORE_0_6,
  '0.4': {
    ...BEFORE_0_5,
    actors: { copyState: 'always' },
    threads: { killPrograms: 'all', terminateWithAddons: false },
  },
  '0.3': {
    ...BEFORE_0_5,
    nodes: {
      ...BEFORE_0_5.nodes,
      rpc: { ...BEFORE_0_5.nodes.rpc, slotOrder: 'priority' },
      transport: { ...BEFORE_0_5.nodes.transport, congestionControl: 'cubic' },
      retry: { waitForReconnect: false },
    },
    actors: { copyState: 'never', keepChanges: true, streamGraceMs: 0 },
    threads: { killPrograms: 'none' },
    schedules: { abandonRuns: false, strictCron: false },
    gateway: { strictJson: false },
    developmentClusters: { workersMayCall: false },
  },
};
