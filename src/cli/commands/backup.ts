import type { Command } from 'commander';
import { askDirectors, type DirectorClient, directorFor, GRACE_MS } from '../../admin/index.js';
import { FlotillaError } from '../../base/index.js';
import { type BackupHeader, verifyBackup } from '../../director/index.js';
import { withDirectors } from '../connect-client.js';
import { EXIT_OK } from '../failure.js';
import { wholeNumber } from '../input/flags.js';
import { addConnect, addJson, type ConnectFlags, type JsonFlags } from '../input/shared-options.js';
import { formatBytes } from '../output/format-bytes.js';
import { print, printJson } from '../output/print.js';
import { ProgressLine } from '../output/progress-line.js';
import { writeAtomically } from '../output/write-file.js';
import type { Finish } from './finish.js';

interface BackupFlags extends ConnectFlags, JsonFlags {
  readonly timeout: number;
}

export function addBackup(program: Command, finish: Finish): void {
  const command = program
    .command('backup')
    .description("Save the users' metadata to a file. The file is written only after the backup has been verified.")
    .argument('<FILE>', 'the file to write; an existing one is replaced')
    .option('--timeout <MS>', 'time for the whole backup in milliseconds', wholeNumber(1, 86_400_000), 600_000);
  addJson(addConnect(command)).action((file: string, flags: BackupFlags) => finish(runBackup(file, flags)));
}

async function runBackup(file: string, flags: BackupFlags): Promise<number> {
  const bytes = await withDirectors(flags, (directors) => fetchBackup(directors, flags.timeout));
  const header = verifyBackup(bytes);
  await writeAtomically(file, bytes);
  if (flags.json) printJson({ file, sizeBytes: bytes.length, ...header });
  else print(describe(file, bytes.length, header));
  return EXIT_OK;
}

async function fetchBackup(directors: DirectorClient, timeoutMs: number): Promise<Buffer> {
  const { address, status } = directorFor(await askDirectors(directors, GRACE_MS.any), undefined);
  const progress = new ProgressLine();
  const chunks: Uint8Array[] = [];
  let sizeBytes = 0;
  try {
    for await (const chunk of directors.admin(address).backup({ timeoutMs })) {
      if (!(chunk instanceof Uint8Array)) {
        throw new FlotillaError('BACKUP_CORRUPT', `director ${status.id} sent a chunk that is not bytes`);
      }
      chunks.push(chunk);
      sizeBytes += chunk.length;
      progress.show(`backup from ${status.id}: ${formatBytes(sizeBytes)}`);
    }
  } finally {
    progress.end();
  }
  return Buffer.concat(chunks, sizeBytes);
}

function describe(file: string, sizeBytes: number, { revision, clusterId }: BackupHeader): string {
  return `wrote ${file}: ${formatBytes(sizeBytes)}, revision ${revision} of cluster ${clusterId}, verified`;
}
