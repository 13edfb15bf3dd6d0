import { type Command, Option } from 'commander';
import type { Finish } from '../failure.js';
import { duration, positiveNumber, size, sweepLoads, wholeNumber } from '../input/flags.js';
import { addConnect, filterFlag, timeoutFlag } from '../input/shared-options.js';
import type { LoadFlags } from '../load/run-loadtest.js';

export function addLoadtest(program: Command, finish: Finish): void {
  const command = program
    .command('loadtest')
    .description(
      'Call a unary method repeatedly and report throughput and latencies. The exit code is 1 if a call failed. The methods kv.put and kv.get write and read the key-value store.',
    )
    .argument('[METHOD]', 'SERVICE.METHOD', 'echo.echo')
    .option(
      '--concurrency <N>',
      'number of concurrent calls; with --rate or --sweep the maximum (default: 64, as a maximum 4096)',
      wholeNumber(1, 100_000),
    )
    .option(
      '--duration <S>',
      'duration of the test in seconds; Ctrl-C ends it early',
      duration('seconds', 0.001, 86_400),
      10,
    )
    .option(
      '--rate <R>',
      'start this many calls per second, even while earlier ones are unanswered, and measure latency from the scheduled start (default: start a call when one ends)',
      positiveNumber(10_000_000),
    )
    .addOption(
      new Option(
        '--sweep <LOADS>',
        'test overload and recovery: offer each load for --duration, as multiples of the measured capacity (0.5x,1.5x,3x,10x) or calls per second (100,300); --timeout is then 1000 unless given, and calls that are shed or time out after the first load do not fail the test (default: no sweep)',
      )
        .argParser(sweepLoads)
        .conflicts('rate')
        .implies({ timeout: 1_000 }),
    )
    .option(
      '--payload <BYTES>',
      'size of the input, for echo.echo, text.count and methods that take bytes',
      size(0, 16_777_216),
      64,
    )
    .option(
      '--input <JSON>',
      'the input of every call, instead of --payload; - reads it from standard input (default: none)',
    )
    .addOption(filterFlag())
    .addOption(timeoutFlag('each call', 30_000));
  addConnect(command).action(async (method: string, flags: LoadFlags) => {
    // Imported on demand, so that nodes and other commands do not load the histogram library.
    const { runLoadtest } = await import('../load/run-loadtest.js');
    await finish(runLoadtest(method, flags));
  });
}
