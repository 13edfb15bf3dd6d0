import { setTimeout as wait } from 'node:timers/promises';
import type { Command } from 'commander';
import { type DirectorClient, noDirectorAnswered } from '../../admin/index.js';
import { withDirectors } from '../connect-client.js';
import { EXIT_OK, errorLine } from '../failure.js';
import { positiveNumber } from '../input/flags.js';
import { addConnect, addJson, type ConnectFlags, type JsonFlags } from '../input/shared-options.js';
import { print, printJson } from '../output/print.js';
import { StopRequest } from '../serving/stop-request.js';
import { LiveScreen } from '../top/live-screen.js';
import { type NodeRow, NodeRows } from '../top/node-rows.js';
import { formatTop } from '../top/table.js';
import type { Finish } from './finish.js';

interface TopFlags extends ConnectFlags, JsonFlags {
  readonly interval: number;
  readonly once: boolean;
}

export function addTop(program: Command, finish: Finish): void {
  const command = program
    .command('top')
    .description('Show calls, handler times and health of every node, refreshed until Ctrl-C.')
    .option(
      '--interval <SECONDS>',
      'time between two updates; rates are averages over this time',
      positiveNumber(3_600, 0.1),
      1,
    )
    .option('--once', 'measure over one interval, print the result and end', false);
  addJson(addConnect(command)).action((flags: TopFlags) => finish(runTop(flags)));
}

async function runTop(flags: TopFlags): Promise<number> {
  const stop = new StopRequest();
  try {
    return await withDirectors(flags, (directors) => watch(directors, flags, stop.signal));
  } finally {
    stop.release();
  }
}

async function watch(directors: DirectorClient, flags: TopFlags, signal: AbortSignal): Promise<number> {
  const rows = new NodeRows();
  const measure = async (): Promise<NodeRow[]> => {
    try {
      return rows.next(await directors.nodes({ timeoutMs: ANSWER_TIMEOUT_MS }));
    } catch (error) {
      throw noDirectorAnswered(error, flags.connect);
    }
  };
  const pause = () => wait(flags.interval * 1_000, undefined, { signal }).catch(() => undefined);

  // A failure of the first measurement always ends the command. The live screen shows later failures and goes on.
  let latest = await measure();
  if (flags.once) {
    await pause();
    if (!signal.aborted) show(flags, await measure());
    return EXIT_OK;
  }
  const screen = flags.json ? undefined : new LiveScreen();
  try {
    screen?.show(formatTop(latest));
    while (!signal.aborted) {
      await pause();
      if (signal.aborted) break;
      try {
        latest = await measure();
        if (screen === undefined) show(flags, latest);
        else screen.show(formatTop(latest));
      } catch (error) {
        if (screen === undefined) throw error;
        screen.show(`${errorLine(error)}\n\n${formatTop(latest)}`);
      }
    }
  } finally {
    screen?.end();
  }
  return EXIT_OK;
}

function show({ json }: TopFlags, rows: readonly NodeRow[]): void {
  if (json) printJson(rows);
  else print(formatTop(rows));
}

/** A node that takes longer to answer is shown as `silent`. */
const ANSWER_TIMEOUT_MS = 2_000;
