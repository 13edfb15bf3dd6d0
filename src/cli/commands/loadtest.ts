import { type Command, Option } from 'commander';
import { type Finish, UsageError } from '../failure.js';
import { duration, positiveNumber, size, sweepLoads, wholeNumber } from '../input/flags.js';
import { addConnect, filterFlag, timeoutFlag } from '../input/shared-options.js';
import type { LoadFlags } from '../load/load-flags.js';
import { thresholdList } from '../load/thresholds.js';

export function addLoadtest(program: Command, finish: Finish): void {
  const command = program
    .command('loadtest')
    .description(
      'Call a method of any kind, or run a script, repeatedly and report throughput and latencies. The exit code is 1 if a call failed, was not sent or did not finish, or if a threshold is not met. The methods kv.put and kv.get write and read the key-value store.',
    )
    .argument('[METHOD]', 'SERVICE.METHOD', 'echo.echo');
  for (const option of [...loadOptions(), ...callOptions(), ...resultOptions()]) command.addOption(option);
  addConnect(command).action(async (method: string, given: Omit<LoadFlags, 'hasTimeout'>) => {
    if (given.script !== undefined && command.args.length > 0) {
      throw new UsageError(`option '--script' cannot be used with a method: the script calls ${method} itself`);
    }
    const isGiven = (name: string): boolean => command.getOptionValueSource(name) !== 'default';
    const isUnlimited = given.calls !== undefined && !isGiven('duration');
    const flags = {
      ...given,
      duration: isUnlimited ? Number.POSITIVE_INFINITY : given.duration,
      hasTimeout: isGiven('timeout'),
    };
    // Imported on demand, so that nodes and other commands do not load the histogram library.
    const { runLoadtest } = await import('../load/run-loadtest.js');
    await finish(runLoadtest(method, flags));
  });
}

function loadOptions(): Option[] {
  return [
    new Option(
      '--concurrency <N>',
      'number of concurrent calls; with --rate or --sweep the maximum (default: 64, as a maximum 4096)',
    ).argParser(wholeNumber(1, 100_000)),
    new Option('--duration <S>', 'duration of the test in seconds; Ctrl-C ends it early')
      .argParser(duration('seconds', 0.001, 86_400))
      .default(10),
    new Option(
      '--calls <N>',
      'end after this many calls or iterations; --duration then applies only if it is given (default: no limit)',
    )
      .argParser(wholeNumber(1, 1_000_000_000_000))
      .conflicts('sweep'),
    new Option(
      '--warmup <S>',
      'seconds of load before the measurement (default: none; before each step of a sweep, 3 times the timeout)',
    ).argParser(duration('seconds', 0, 86_400)),
    new Option(
      '--rate <R>',
      'start this many calls per second, even while earlier ones are unanswered, and measure latency from the scheduled start (default: start a call when one ends)',
    ).argParser(positiveNumber(10_000_000)),
    new Option(
      '--sweep <LOADS>',
      'test overload and recovery: offer each load for --duration, as multiples of the measured capacity (0.5x,1.5x,3x,10x) or calls per second (100,300); --timeout is then 1000 unless given, and calls that are shed or time out after the first load do not fail the test (default: no sweep)',
    )
      .argParser(sweepLoads)
      .conflicts('rate')
      .implies({ timeout: 1_000 }),
  ];
}

function callOptions(): Option[] {
  const timeout = timeoutFlag('each call', 30_000);
  timeout.description += '; a stream of replies has one only if it is given';
  return [
    new Option('--payload <BYTES>', 'size of the input, for echo.echo, text.count and methods that take bytes')
      .argParser(size(0, 16_777_216))
      .default(64),
    new Option(
      '--input <JSON>',
      'the input of every call, instead of --payload; - reads it from standard input (default: none)',
    ),
    new Option(
      '--input-file <FILE>',
      'a JSON Lines file whose lines are the inputs of the calls, in turn; - reads standard input (default: none)',
    ).conflicts(['input', 'payload']),
    new Option(
      '--messages <N>',
      'number of messages that each call sends to a method that takes a stream (default: the elements of an array, otherwise 1)',
    ).argParser(wholeNumber(1, 1_000_000)),
    new Option(
      '--script <FILE>',
      'instead of METHOD: a JavaScript or TypeScript module whose function gets a ClusterClient and is one iteration (default: none)',
    ).conflicts(['payload', 'messages']),
    filterFlag(),
    timeout,
  ];
}

function resultOptions(): Option[] {
  return [
    new Option(
      '--threshold <CONDITIONS>',
      "exit with 1 unless these hold, such as 'p99<200ms,errors<1%,unsent=0,rate>=500'; may be repeated (default: no call may fail or be unsent)",
    )
      .argParser(thresholdList)
      .conflicts('sweep'),
    new Option('--report <FILE>', 'also write the result as an HTML page with charts (default: none)'),
  ];
}
