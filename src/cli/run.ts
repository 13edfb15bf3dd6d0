import { CommanderError } from 'commander';
import { loggableMessage } from '../base/index.js';
import { unclosedClients } from '../node/index.js';
import { toJson } from '../observability/index.js';
import { EXIT_OK, EXIT_USAGE, errorJson, errorLine, exitCodeOf } from './failure.js';
import { warnOfNearMisses } from './input/near-misses.js';
import { flushOutput, printError, watchOutput } from './output/print.js';
import { createProgram } from './program.js';

/** Runs the command that this process was started with, and exits with its code. */
export async function runProcess(): Promise<never> {
  watchOutput();
  unclosedClients.silence();
  process.on('uncaughtException', onUnexpected);
  process.on('unhandledRejection', onUnexpected);
  const exitCode = await run(process.argv.slice(2));
  await flushOutput();
  process.exit(exitCode);
}

function onUnexpected(error: unknown): void {
  // It may come from a handler's nested call, and a worker's standard error is its log.
  printError(errorLine(error, loggableMessage));
  process.exit(1);
}

/**
 * Runs one command and prints its error, if any. `args` has neither the program nor the script name. Resolves to the
 * exit code.
 */
export async function run(args: readonly string[]): Promise<number> {
  let exitCode = EXIT_OK;
  const program = await createProgram(async (work) => {
    exitCode = await work;
  }, args[0]);
  warnOfNearMisses(program, process.env, printError);
  try {
    await program.parseAsync(args, { from: 'user' });
    return exitCode;
  } catch (error) {
    // A command that needs a subcommand was given none, and commander has printed its help.
    if (error instanceof CommanderError && error.code === 'commander.help') return EXIT_USAGE;
    const failedCode = exitCodeOf(error);
    if (failedCode === EXIT_OK) return EXIT_OK;
    printError(hasJsonFlag(args) ? toJson(errorJson(error)) : errorLine(error));
    return failedCode;
  }
}

function hasJsonFlag(args: readonly string[]): boolean {
  const end = args.indexOf('--');
  return (end === -1 ? args : args.slice(0, end)).includes('--json');
}
