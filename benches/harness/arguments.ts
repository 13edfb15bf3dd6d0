import { parseArgs } from 'node:util';
import { LONG_PACKETS, type LongPackets } from '../systems/flotilla/transport.js';

/** The validated options of a benchmark run. */
export interface BenchOptions {
  readonly suite: string;
  /** Length of each measurement. Every round measures each system and case once. */
  readonly seconds: number;
  readonly warmupSeconds: number;
  /** How long the `application`, `rpc` and `raft` suites load new Node.js processes before their first round, and `features` before each case. */
  readonly settleSeconds: number;
  /** How long the `raft` suite waits before it measures idle members. */
  readonly idleSeconds: number;
  readonly rounds: number;
  /** A case may end before `rounds` once its spreads are below this; `undefined` to run all rounds. */
  readonly spreadPercent: number | undefined;
  /** How often the `raft` suite runs, each time with new processes and files. */
  readonly starts: number;
  readonly jsonFile: string | undefined;
  /** Results that `--json` saved, to use instead of measuring. */
  readonly fromFile: string | undefined;
  /** Where to draw the results as an SVG image. */
  readonly plotFile: string | undefined;
  /** Where the processes write their CPU profiles; `undefined` for none. */
  readonly profileDir: string | undefined;
  /** The largest datagram that Flotilla sends, as with `transport.datagramBytesMax`; `undefined` for the default of the suite. */
  readonly datagramBytes: number | undefined;
  /** `transport.longPackets` of all nodes. */
  readonly longPackets: LongPackets;
  /** `transport.socketBufferBytes` of all nodes; `undefined` for the default. */
  readonly socketBufferBytes: number | undefined;
  /** `transport.collectAfterBytes` of all nodes. */
  readonly collectAfterBytes: number;
  /** The cases to run; empty for all. */
  readonly cases: readonly string[];
  /** The systems to run; empty for all. */
  readonly systems: readonly string[];
  /** Another checkout of Flotilla with a built package, to measure in the same rounds. */
  readonly baselineDir: string | undefined;
  /** The emulated round-trip time between the processes; `undefined` for plain loopback. */
  readonly roundTripMs: number | undefined;
  /** The number of small records that each client and worker keeps alive. */
  readonly liveObjects: number;
  /** The loads to offer, as multiples of the capacity; empty for all. */
  readonly loads: readonly string[];
  /** Calls per second for an open loop; `undefined` for a closed loop. */
  readonly ratePerSecond: number | undefined;
  /** Number of processes that compete for the CPU while the `snapshot` suite measures. */
  readonly busyProcesses: number;
  /** Replaces the number of workers in the cases of the `fleet` suite. */
  readonly workers: number | undefined;
  /** Replaces the number of clients in the cases of the `fleet` suite. */
  readonly clients: number | undefined;
  /** Run one round with tiny sizes, to check that the benchmark works. The figures are meaningless. */
  readonly smoke: boolean;
  /** Exit with code 1 when a goal of the suite is missed. */
  readonly check: boolean;
}

export const STARTS_MAX = 100;

/** The command line is wrong. The message names the flag, its value and the allowed values. */
export class UsageError extends Error {
  override readonly name = 'UsageError';
}

/** The cases and systems that a suite has. */
export interface SuiteNames {
  readonly cases: readonly string[];
  readonly systems: readonly string[];
  /** Further systems, which run only if `--system` names them. */
  readonly onRequest?: readonly string[];
  /** Alternative system names that `--system` accepts. */
  readonly aliases?: Readonly<Record<string, string>>;
  /** The values that `--load` accepts. */
  readonly loads?: readonly string[];
  readonly acceptsBaseline?: boolean;
  readonly acceptsRoundTrip?: boolean;
  readonly acceptsLiveObjects?: boolean;
  /** Replaces the default of `--collect`. */
  readonly collectAfterBytes?: number;
  /** Replaces the usual defaults, except with `--smoke`. */
  readonly defaults?: Pick<BenchOptions, 'seconds' | 'warmupSeconds' | 'rounds'> & { readonly settleSeconds?: number };
}

/**
 * Parses the command line. Returns `undefined` when the user asked for help.
 *
 * @throws UsageError
 */
export function parseBenchArguments(
  argv: readonly string[],
  suites: Readonly<Record<string, SuiteNames>>,
): BenchOptions | undefined {
  const { values, positionals } = parse(argv);
  if (values.help === true) return undefined;
  const [suite, extra] = positionals;
  const known = Object.keys(suites).join(', ');
  if (suite === undefined) throw new UsageError(`give the name of a suite: ${known}`);
  const names = Object.hasOwn(suites, suite) ? suites[suite] : undefined;
  if (names === undefined) throw new UsageError(`unknown suite ${JSON.stringify(suite)}; the suites are: ${known}`);
  if (extra !== undefined) throw new UsageError(`only one suite runs at a time; remove ${JSON.stringify(extra)}`);

  const { aliases = {}, onRequest = [], loads = [] } = names;
  if (values.load !== undefined && loads.length === 0) throw new UsageError(`the ${suite} suite has no --load`);
  if (values.baseline !== undefined && names.acceptsBaseline !== true) {
    throw new UsageError(`the ${suite} suite has no --baseline`);
  }
  const roundTrip = values['round-trip'];
  if (roundTrip !== undefined && names.acceptsRoundTrip !== true) {
    throw new UsageError(`the ${suite} suite has no --round-trip`);
  }
  if (values['live-objects'] !== undefined && names.acceptsLiveObjects !== true) {
    throw new UsageError(`the ${suite} suite has no --live-objects`);
  }
  const smoke = values.smoke === true;
  const defaults = smoke ? undefined : names.defaults;
  const seconds = numberFlag('seconds', values.seconds, smoke ? 0.2 : (defaults?.seconds ?? 2), 0.05, 3_600);
  return {
    suite,
    seconds,
    warmupSeconds: numberFlag('warmup', values.warmup, defaults?.warmupSeconds ?? Math.min(1, seconds / 2), 0, 3_600),
    settleSeconds: numberFlag('settle', values.settle, smoke ? 0 : (defaults?.settleSeconds ?? 20), 0, 3_600),
    idleSeconds: numberFlag('idle', values.idle, smoke ? 0.1 : 300, 0, 3_600),
    rounds: integerFlag('rounds', values.rounds, smoke ? 1 : (defaults?.rounds ?? 3), 1, 1_000),
    spreadPercent: values.spread === undefined ? undefined : integerFlag('spread', values.spread, 0, 1, 100),
    starts: integerFlag('starts', values.starts, 1, 1, STARTS_MAX),
    jsonFile: values.json,
    fromFile: values.from,
    plotFile: values.plot,
    profileDir: values.profile,
    longPackets: longPacketsFlag(values['long-packets']),
    socketBufferBytes: values.buffer === undefined ? undefined : integerFlag('buffer', values.buffer, 0, 0, 2 ** 30),
    collectAfterBytes: integerFlag('collect', values.collect, names.collectAfterBytes ?? 6 * 2 ** 20, 0, 2 ** 30),
    datagramBytes:
      values.datagram === undefined ? undefined : integerFlag('datagram', values.datagram, 1_350, 1_200, 65_507),
    cases: listFlag('case', values.case, names.cases),
    systems: listFlag('system', values.system, [...names.systems, ...onRequest, ...Object.keys(aliases)]).map(
      (name) => aliases[name] ?? name,
    ),
    baselineDir: values.baseline,
    roundTripMs: roundTrip === undefined ? undefined : numberFlag('round-trip', roundTrip, 0, 1, 1_000),
    liveObjects: integerFlag('live-objects', values['live-objects'], 0, 0, 5_000_000),
    loads: listFlag('load', values.load, loads),
    ratePerSecond: values.rate === undefined ? undefined : numberFlag('rate', values.rate, 0, 1, 10_000_000),
    busyProcesses: integerFlag('busy', values.busy, 0, 0, 256),
    workers: values.workers === undefined ? undefined : integerFlag('workers', values.workers, 0, 5, 50_000),
    clients: values.clients === undefined ? undefined : integerFlag('clients', values.clients, 0, 1, 50_000),
    smoke,
    check: values.check === true,
  };
}

export function usage(suites: Readonly<Record<string, SuiteNames>>): string {
  const lines = Object.entries(suites).map(
    ([name, { cases, systems, onRequest, defaults }]) =>
      `  ${name.padEnd(12)}cases ${cases.join(', ')}; systems ${systems.join(', ')}` +
      (onRequest === undefined ? '' : `; on request ${onRequest.join(', ')}`) +
      (defaults === undefined
        ? ''
        : `; defaults --seconds ${defaults.seconds} --warmup ${defaults.warmupSeconds} --rounds ${defaults.rounds}`),
  );
  return `usage: npm run bench -- SUITE [options]

suites
${lines.join('\n')}

options
  --seconds N    length of each measurement (default 2)
  --warmup N     seconds of load before each measurement (default 1, or half of --seconds); V8 needs 10 to 20 to optimise
  --settle N     seconds of load for new Node.js processes in the application, rpc and raft suites (default 20), and
                 for each system before each case of the features suite (default 2)
  --idle N       seconds before the raft suite measures idle members (default 300)
  --rounds N     number of rounds; the result is the median (default 3); the application suite runs a third as many for
                 sustained loads, and measures those for 3 times --seconds after at least 2 s of warm-up
  --spread N     let a case end before --rounds, after at least 12, once the spread of each system's main figure is below
                 N %; the spread is the width of the median's 95 % confidence interval, or the range of up to 8 rounds;
                 backup, fleet, loss, overload, resumption, snapshot and cases that start new clusters run all rounds
  --starts N     run the raft suite N times with new processes, and show each run next to the median (default 1)
  --case NAME    run only this case (repeat it or separate names by commas)
  --system NAME  run only this system (repeat it or separate names by commas)
  --baseline DIR also run the package in DIR/lib in the application suite and in the fleet suite's recovery-100 and idle,
                 and show the ratios to it
  --round-trip N put the application suite's processes on an emulated path with a round-trip time of N ms
  --live-objects N   keep N small records alive in each client and worker of the application suite (default 0)
  --load N       offer only this multiple of the capacity in the overload suite, after 0.5: 1.5, 3 or 10
  --rate N       start N calls per second, and measure latency from the scheduled start (open loop)
  --busy N       run N CPU-bound processes during the measurements of the snapshot suite (default 0)
  --workers N    number of workers in the fleet suite (default: depends on the case)
  --clients N    number of clients in the fleet suite (default: depends on the case)
  --datagram N   largest datagram that Flotilla sends, in bytes: 1350 as between machines (default: see the header of a run)
  --long-packets auto|off|bulk|directors|all   transport.longPackets (default auto)
  --buffer N     transport.socketBufferBytes: 212992 is what Linux grants unless net.core.rmem_max was raised
  --collect N    transport.collectAfterBytes (default 6291456, as in flotilla director and worker); the library and
                 the application suite have 0, and its system matrixai-collect always has 3145728
  --plot FILE    draw the results as an SVG image
  --profile DIR  write a CPU profile of each process, and print where the time went
  --json FILE    write the results as a JSON array of { suite, case, system, metric, value, unit }; a median of
                 several rounds also has their min and max, and from 6 rounds its confidence interval as low, high and samples
  --from FILE    measure nothing: print, check or plot the results that --json saved, which include no timelines
  --check        exit with 1 when a goal is missed
  --smoke        run one tiny round to check that the benchmark works; its figures are meaningless
`;
}

function parse(argv: readonly string[]) {
  try {
    return parseArgs({
      args: [...argv],
      allowPositionals: true,
      options: {
        seconds: { type: 'string' },
        warmup: { type: 'string' },
        settle: { type: 'string' },
        idle: { type: 'string' },
        rounds: { type: 'string' },
        spread: { type: 'string' },
        starts: { type: 'string' },
        workers: { type: 'string' },
        clients: { type: 'string' },
        json: { type: 'string' },
        from: { type: 'string' },
        plot: { type: 'string' },
        profile: { type: 'string' },
        datagram: { type: 'string' },
        buffer: { type: 'string' },
        collect: { type: 'string' },
        'long-packets': { type: 'string' },
        case: { type: 'string', multiple: true },
        system: { type: 'string', multiple: true },
        baseline: { type: 'string' },
        'round-trip': { type: 'string' },
        'live-objects': { type: 'string' },
        load: { type: 'string', multiple: true },
        rate: { type: 'string' },
        busy: { type: 'string' },
        smoke: { type: 'boolean' },
        check: { type: 'boolean' },
        help: { type: 'boolean', short: 'h' },
      },
    });
  } catch (error) {
    const message = error instanceof Error ? error.message : String(error);
    throw new UsageError(message.split('. ')[0] ?? message);
  }
}

function numberFlag(name: string, text: string | undefined, defaultValue: number, min: number, max: number): number {
  if (text === undefined) return defaultValue;
  const value = text.trim() === '' ? Number.NaN : Number(text);
  if (!(value >= min && value <= max)) {
    throw new UsageError(`--${name} ${JSON.stringify(text)} is not a number from ${min} to ${max}`);
  }
  return value;
}

function integerFlag(name: string, text: string | undefined, defaultValue: number, min: number, max: number): number {
  const value = numberFlag(name, text, defaultValue, min, max);
  if (!Number.isInteger(value)) throw new UsageError(`--${name} ${JSON.stringify(text)} is not a whole number`);
  return value;
}

function longPacketsFlag(text = 'auto'): LongPackets {
  const value = LONG_PACKETS.find((allowed) => allowed === text);
  if (value !== undefined) return value;
  throw new UsageError(`--long-packets ${JSON.stringify(text)} is not one of ${LONG_PACKETS.join(', ')}`);
}

function listFlag(name: string, given: readonly string[] | undefined, allowed: readonly string[]): string[] {
  const values = (given ?? []).flatMap((text) => text.split(','));
  for (const value of values) {
    if (!allowed.includes(value)) {
      throw new UsageError(`--${name} ${JSON.stringify(value)} is not one of ${allowed.join(', ')}`);
    }
  }
  return values;
}
