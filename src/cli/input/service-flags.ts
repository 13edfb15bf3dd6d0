import { type Command, Option } from 'commander';
import { THREADS_MAX } from '../../worker/index.js';
import { tagList, wholeNumber } from './flags.js';

/** What a worker serves, and how. */
export interface ServiceFlags {
  readonly service?: string | undefined;
  readonly setup?: string | undefined;
  readonly threads?: number | 'auto';
  readonly processes?: number | 'auto';
  readonly tags?: Readonly<Record<string, string>>;
}

export function addServiceFlags(command: Command): Command {
  const pool = (flag: string, runners: string) =>
    new Option(
      `--${flag} <N>`,
      `run the handlers of --service in N ${runners}; auto follows the CPU limit (default: in the main thread)`,
    ).argParser((text) => (text === 'auto' ? text : wholeNumber(1, THREADS_MAX)(text)));
  return command
    .option(
      '--service <FILE>',
      'JavaScript or TypeScript module that exports implementations (default: built-in echo.echo and text.count)',
    )
    .option(
      '--setup <FILE>',
      'module that each worker loads before --service; it exports interceptors, logger or teardown (default: none)',
    )
    .addOption(pool('threads', 'worker threads'))
    .addOption(pool('processes', 'child processes').conflicts('threads'))
    .option('--tags <K=V,...>', 'tags for filters, added to role=worker (default: role=worker alone)', tagList);
}

/** The flags as arguments of `flotilla worker`. */
export function serviceArgs({ service, setup, threads, processes, tags }: ServiceFlags): string[] {
  const pairs = tags && Object.entries(tags).map((pair) => pair.join('='));
  return Object.entries({ service, setup, threads, processes, tags: pairs?.join(',') }).flatMap(([name, value]) =>
    value === undefined ? [] : [`--${name}`, String(value)],
  );
}
