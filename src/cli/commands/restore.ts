import { readFile } from 'node:fs/promises';
import type { Command } from 'commander';
import { FlotillaError } from '../../base/index.js';
import { restoreBackup } from '../../director/index.js';
import { EXIT_OK } from '../failure.js';
import { addCerts, addJson, type CommonFlags, type JsonFlags } from '../input/shared-options.js';
import { print, printJson } from '../output/print.js';
import { makeDataDirectory } from '../serving/data-directory.js';
import type { Finish } from './finish.js';

interface RestoreFlags extends CommonFlags, JsonFlags {
  readonly data: string;
}

export function addRestore(program: Command, finish: Finish): void {
  const command = program
    .command('restore')
    .description(
      'Prepare the empty data directory of a director, so that a new cluster begins with the data of a backup.',
    )
    .argument('<FILE>', 'a file written by `flotilla backup`')
    .requiredOption('--data <DIR>', 'data directory of one director of the new cluster; created if missing');
  addJson(addCerts(command)).action((file: string, flags: RestoreFlags) => finish(runRestore(file, flags)));
}

async function runRestore(file: string, { data, json }: RestoreFlags): Promise<number> {
  const backup = await readBackup(file);
  makeDataDirectory(data);
  const header = await restoreBackup(backup, data);
  if (json) printJson({ file, data, ...header });
  else print(afterRestore(file, data, header.revision));
  return EXIT_OK;
}

/** Tells the user what to do next. */
function afterRestore(file: string, data: string, revision: number): string {
  return [
    `prepared ${data} with revision ${revision} of ${file}`,
    'Repeat this with the same file for every director of the new cluster, then start them together:',
    `  flotilla director --id ID --listen HOST:PORT --data ${data} --peers ID=HOST:PORT,...`,
  ].join('\n');
}

async function readBackup(file: string): Promise<Buffer> {
  try {
    return await readFile(file);
  } catch (error) {
    const why = error instanceof Error && 'code' in error ? String(error.code) : String(error);
    throw new FlotillaError(
      'FILE_UNUSABLE',
      `${file} cannot be read (${why}); give a file written by \`flotilla backup\``,
    );
  }
}
