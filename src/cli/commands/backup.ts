import { closeSync, fstatSync, openSync, readFileSync, readSync } from 'node:fs';
import type { Command } from 'commander';
import { askDirectors, type DirectorClient, directorFor, GRACE_MS } from '../../admin/index.js';
import { escapeText, FlotillaError } from '../../base/index.js';
import {
  type BackupHeader,
  type Restorable,
  readRestorable,
  verifyBackup,
  writeInitialBackup,
} from '../../director/index.js';
import { withDirectors } from '../connect-client.js';
import { EXIT_OK, type Finish, systemCode } from '../failure.js';
import {
  addCerts,
  addConnect,
  addJson,
  type CommonFlags,
  type ConnectFlags,
  commandTimeoutFlag,
  type JsonFlags,
} from '../input/shared-options.js';
import { formatBytes } from '../output/format.js';
import { print, printJson } from '../output/print.js';
import { ProgressLine } from '../output/progress-line.js';
import { writeAtomically } from '../output/write-file.js';
import { makeDataDirectory } from '../serving/data-directory.js';

interface BackupFlags extends ConnectFlags {
  readonly timeout: number;
}

export function addBackup(program: Command, finish: Finish): void {
  const command = program
    .command('backup')
    .description(
      'Save the key-value store and the custom state machines to a file, which is written only after it has been verified.',
    )
    .argument('<FILE>', 'the file to write; an existing one is replaced')
    .addOption(commandTimeoutFlag('the whole backup', 600_000));
  addConnect(command).action((file: string, flags: BackupFlags) => finish(runBackup(file, flags)));
}

async function runBackup(file: string, flags: BackupFlags): Promise<number> {
  const bytes = await withDirectors(flags, (directors, answerMs) => fetchBackup(directors, answerMs, flags.timeout));
  const header = verifyBackup(bytes);
  await writeAtomically(file, bytes);
  if (flags.json) printJson({ file, sizeBytes: bytes.length, ...header });
  else print(describe(file, bytes.length, header));
  return EXIT_OK;
}

async function fetchBackup(directors: DirectorClient, answerMs: number, timeoutMs: number): Promise<Buffer> {
  const { address, status } = directorFor(await askDirectors(directors, GRACE_MS.any, answerMs), undefined);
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

function describe(file: string, sizeBytes: number, { revision, clusterId, groupCount }: BackupHeader): string {
  const groups = groupCount === undefined ? '' : `, custom state machines: ${groupCount}`;
  return `wrote ${file}: ${formatBytes(sizeBytes)}, revision ${revision} of cluster ${clusterId}${groups}, verified`;
}

interface RestoreFlags extends CommonFlags, JsonFlags {
  readonly data: string;
}

export function addRestore(program: Command, finish: Finish): void {
  const command = program
    .command('restore')
    .description(
      'Prepare the empty data directory of a director, so that a new cluster starts from a backup or an etcd snapshot.',
    )
    .argument('<FILE>', "a file written by `flotilla backup` or `etcdctl snapshot save`, or etcd's member/snap/db")
    .requiredOption('--data <DIR>', 'data directory of one director of the new cluster; created if missing');
  addJson(addCerts(command)).action((file: string, flags: RestoreFlags) => finish(runRestore(file, flags)));
}

async function runRestore(file: string, { data, json }: RestoreFlags): Promise<number> {
  const progress = new ProgressLine();
  const source = new InputFile(file);
  let restorable: Restorable;
  try {
    restorable = await readRestorable(source, (step, doneBytes, totalBytes) =>
      progress.show(`${step}: ${formatBytes(doneBytes)} of ${formatBytes(totalBytes)}`),
    );
    makeDataDirectory(data);
    await writeInitialBackup(restorable.parts, data);
  } finally {
    source.close();
    progress.end();
  }
  const { header, etcd } = restorable;
  if (json) printJson({ file, data, ...header, etcd });
  else print(afterRestore(file, data, restorable));
  return EXIT_OK;
}

/** The summary of a restore, with the next steps. */
function afterRestore(file: string, data: string, { header, etcd }: Restorable): string {
  const lines = [`prepared ${data} with revision ${header.revision} of ${file}`];
  if (etcd !== undefined) {
    lines.push(`imported from etcd: keys ${etcd.keys}, leases ${etcd.leases}`, ...etcd.notes.map(escapeText));
  }
  const etcdFlag = etcd === undefined ? '' : ' --etcd HOST:PORT --no-auto-compact';
  return [
    ...lines,
    'Repeat this with the same file for every director of the new cluster, then start them together:',
    `  flotilla director --id ID --listen HOST:PORT --data ${data} --peers ID=HOST:PORT,...${etcdFlag}`,
  ].join('\n');
}

/** The file to restore, read in chunks. A pipe is read whole, because it is not seekable. */
class InputFile {
  readonly sizeBytes: number;
  private readonly path: string;
  private readonly descriptor: number;
  private readonly piped: Buffer | undefined;

  constructor(path: string) {
    this.path = path;
    this.descriptor = this.attempt(() => openSync(path, 'r'));
    const stats = fstatSync(this.descriptor);
    this.piped = stats.isFile() ? undefined : this.attempt(() => readFileSync(this.descriptor));
    this.sizeBytes = this.piped?.length ?? stats.size;
  }

  read(at: number, length: number): Buffer {
    if (this.piped !== undefined) return this.piped.subarray(at, at + length);
    const bytes = this.attempt(() => Buffer.allocUnsafe(length));
    for (let done = 0; done < length;) {
      const count = this.attempt(() => readSync(this.descriptor, bytes, done, length - done, at + done));
      if (count === 0) throw new FlotillaError('FILE_UNUSABLE', `${this.path} was truncated while it was read`);
      done += count;
    }
    return bytes;
  }

  close(): void {
    closeSync(this.descriptor);
  }

  private attempt<Result>(action: () => Result): Result {
    try {
      return action();
    } catch (error) {
      const remedy = "give a file written by `flotilla backup` or `etcdctl snapshot save`, or etcd's member/snap/db";
      throw new FlotillaError('FILE_UNUSABLE', `${this.path} cannot be read (${systemCode(error)}); ${remedy}`);
    }
  }
}
