import { type Crc32, FlotillaError } from '../../../base/index.js';
import type { HardState } from '../../../raft/index.js';
import { inspectSegment, type SegmentContents } from '../../wal/inspect-segment.js';
import { LogDamage } from '../../wal/log-damage.js';
import { LogRecovery, otherVersion } from '../../wal/recovery.js';
import { isMissing } from '../errors.js';
import { type ReadableDirectory, type ReadableFile, sizeOf, withFile } from '../files/file-system.js';
import { checkNewestSegment } from '../log/newest-segment.js';
import { segmentsAmong, sparesAmong } from '../log/spare-segment.js';
import { SnapshotFileReader } from '../snapshots/file.js';
import { parseSnapshotName } from '../snapshots/format.js';

/** One segment file of a log. */
export interface SegmentInspection extends SegmentContents {
  readonly file: string;
  readonly sequence: number;
  readonly sizeBytes: number;
  /** Size of the valid part, from the beginning to the end of the last valid record. */
  readonly usedBytes: number;
  /** `torn`: an unfinished write follows the records. `damaged`: bytes that had been durable are no longer valid. */
  readonly state: 'clean' | 'torn' | 'damaged';
}

/** A problem in the files of a Raft group. */
export interface LogProblem {
  /**
   * - `torn`: an unfinished write. The node truncates it when it starts.
   * - `bypassed`: a damaged file that the node does not need.
   * - `damaged`: the node fails to start.
   */
  readonly kind: 'torn' | 'bypassed' | 'damaged';
  readonly file: string;
  readonly offset: number;
  /** End of the unfinished write; only for `torn`. */
  readonly endOffset?: number;
  readonly what: string;
  /** What an administrator should do. */
  readonly advice: string;
}

/** The content of the log and the snapshots of one Raft group. */
export interface GroupInspection {
  readonly group: number;
  readonly directory: string;
  readonly segments: readonly SegmentInspection[];
  /** Files that are kept for future segments. Their content has no meaning. */
  readonly spare: { readonly files: number; readonly sizeBytes: number };
  /** Complete snapshots from the oldest to the newest, then unfinished ones. */
  readonly snapshots: readonly SnapshotInspection[];
  /** The latest term, vote and commit index; `undefined` when there are none or the log is damaged. */
  readonly hardState: HardState | undefined;
  /** The entries that the node would have after a start; `undefined` when there are none or the log is damaged. */
  readonly entries: EntryRange | undefined;
  readonly problems: readonly LogProblem[];
}

export interface EntryRange {
  readonly firstIndex: number;
  readonly lastIndex: number;
  readonly firstTerm: number;
  readonly lastTerm: number;
}

export interface GroupDirectories {
  /** Path of the group, for messages. */
  readonly path: string;
  readonly log: ReadableDirectory;
  readonly snapshots: ReadableDirectory;
  /** Number of the group, or `undefined` to take it from the log. */
  readonly group: number | undefined;
}

/**
 * Reads the files of one group as a start of the node would, but continues after damage. It changes nothing. If the
 * node runs, its files may change between two reads, which can look like damage. Damage is therefore reported only when
 * a second read finds the same.
 *
 * @throws FlotillaError `FORMAT_UNSUPPORTED` when another version of Flotilla wrote a file
 */
export async function inspectGroup(directories: GroupDirectories, crc32: Crc32): Promise<GroupInspection> {
  let before: string | undefined;
  for (let attempt = 1; ; attempt += 1) {
    try {
      const found = await inspectOnce(directories, crc32);
      const damage = JSON.stringify(found.problems.filter(({ kind }) => kind === 'damaged'));
      if (damage === '[]' || damage === before || attempt === ATTEMPTS_MAX) return found;
      before = damage;
    } catch (error) {
      // A file is missing because the log was compacted in the meantime.
      if (!isMissing(error) || attempt === ATTEMPTS_MAX) throw error;
    }
  }
}

async function inspectOnce({ path, log, snapshots, group }: GroupDirectories, crc32: Crc32): Promise<GroupInspection> {
  const walk = new SegmentWalk(log.path, group, crc32);
  const names = await log.list();
  for (const { name, sequence } of segmentsAmong(names)) walk.add(name, sequence, await log.read(name));
  const { recovered } = walk.finish(names);
  const found = await inspectSnapshots(snapshots, walk.group, crc32);
  const base = recovered?.start.terms.base ?? 0;
  const newest = found.findLast(({ state }) => state === 'good')?.index;
  const problems = [...walk.problems, ...found.flatMap((snapshot) => problemOf(snapshot, newest, base))];
  if (recovered !== undefined && (newest ?? 0) < base) {
    const what = `the log begins after entry ${base}, and no valid snapshot contains the state up to there`;
    problems.push({ kind: 'damaged', file: snapshots.path, offset: 0, what, advice: REBUILD });
  }
  const entries = recovered?.stored.entries ?? [];
  const [first, last] = [entries[0], entries.at(-1)];
  return {
    group: walk.group,
    directory: path,
    segments: walk.segments,
    spare: await inspectSpare(log, names),
    snapshots: found,
    hardState: recovered?.stored.hardState,
    entries:
      first === undefined || last === undefined
        ? undefined
        : { firstIndex: first.index, lastIndex: last.index, firstTerm: first.term, lastTerm: last.term },
    problems,
  };
}

async function inspectSpare(log: ReadableDirectory, names: readonly string[]): Promise<GroupInspection['spare']> {
  const spare = { files: 0, sizeBytes: 0 };
  for (const name of sparesAmong(names)) {
    spare.files += 1;
    spare.sizeBytes += await sizeOf(log, name);
  }
  return spare;
}

/** Recovers a log segment by segment. After the first damage, it still describes the later segments. */
class SegmentWalk {
  readonly segments: SegmentInspection[] = [];
  readonly problems: LogProblem[] = [];
  private readonly path: string;
  private readonly crc32: Crc32;
  private expectedGroup: number | undefined;
  private recovery: LogRecovery | undefined;
  private isDamaged = false;

  constructor(path: string, group: number | undefined, crc32: Crc32) {
    this.path = path;
    this.expectedGroup = group;
    this.crc32 = crc32;
  }

  get group(): number {
    return this.expectedGroup ?? 0;
  }

  add(name: string, sequence: number, bytes: Buffer): void {
    const file = `${this.path}/${name}`;
    const { header, scan, ...counts } = inspectSegment(bytes, this.crc32);
    // This version cannot read the segment. It must not be reported as damaged, since `repair` would discard intact
    // data.
    if (header === 'otherVersion') throw otherVersion(file, bytes);
    if (typeof header !== 'string') this.expectedGroup ??= header.group;
    const state = scan?.tail ?? 'damaged';
    this.segments.push({ file, sequence, sizeBytes: bytes.length, usedBytes: scan?.end ?? 0, ...counts, state });
    if (!this.isDamaged) this.catchDamage(file, () => this.recover(file, sequence, bytes));
    // After the first damage, only what a segment alone shows is known.
    else if (scan === undefined) this.addDamage(file, 0, 'the header is corrupt', REBUILD);
    else if (state !== 'clean') this.addDamage(file, scan.end, 'a record is corrupt', REBUILD);
  }

  /** The log as the node would recover it, or `undefined` when it would fail to start. */
  finish(names: readonly string[]) {
    const recovered = this.recovery?.finish();
    const check = () => checkNewestSegment(this.path, names, recovered?.start.segment);
    if (!this.isDamaged) this.catchDamage(this.path, check);
    if (this.isDamaged) return { recovered: undefined };
    const last = this.segments.at(-1);
    if (recovered?.tornTail !== undefined && last !== undefined) {
      const { from, to } = recovered.tornTail;
      const what = `an unfinished write of at least ${to - from} bytes, which no later record proves to have been durable`;
      const problem = {
        kind: 'torn',
        file: last.file,
        offset: from,
        endOffset: to,
        what,
        advice: TRUNCATION_ADVICE,
      } as const;
      this.problems.push(problem);
    }
    return { recovered };
  }

  private recover(file: string, sequence: number, bytes: Buffer): void {
    this.recovery ??= new LogRecovery(this.group, this.crc32);
    this.recovery.addSegment(file, sequence, bytes);
  }

  private catchDamage(file: string, work: () => void): void {
    try {
      work();
    } catch (error) {
      if (!(error instanceof FlotillaError)) throw error;
      this.isDamaged = true;
      if (error instanceof LogDamage) this.addDamage(error.file, error.offset, error.what, REBUILD);
      else this.addDamage(file, 0, error.message, 'check that the file belongs here');
    }
  }

  private addDamage(file: string, offset: number, what: string, advice: string): void {
    this.problems.push({ kind: 'damaged', file, offset, what, advice });
  }
}

/** A damaged snapshot prevents a start only if there is no valid snapshot from which the log continues. */
function problemOf({ file, state, what }: SnapshotInspection, newest: number | undefined, base: number): LogProblem[] {
  if (state !== 'damaged') return [];
  const location = { file, offset: 0, what: what ?? 'it is corrupt' };
  if (newest === undefined || newest < base) return [{ kind: 'damaged', ...location, advice: REBUILD }];
  const advice = `the node starts from the snapshot of entry ${newest} instead; the file can be removed`;
  return [{ kind: 'bypassed', ...location, advice }];
}

/** A snapshot file. */
export interface SnapshotInspection {
  readonly file: string;
  readonly index: number;
  readonly term: number;
  /** Size of the state in the snapshot. For an unfinished or damaged one, size of the file. */
  readonly sizeBytes: number;
  /** `good`: all checksums are correct. `unfinished`: it is being written or received, or was when the node stopped. */
  readonly state: 'good' | 'damaged' | 'unfinished';
  /** Description of the damage; only for `damaged`. */
  readonly what?: string;
}

/** Reads and verifies every snapshot in a directory. */
async function inspectSnapshots(files: ReadableDirectory, group: number, crc32: Crc32): Promise<SnapshotInspection[]> {
  const names = await files.list();
  const complete = names.filter((name) => parseSnapshotName(name, 'snap') !== undefined);
  const unfinished = names.filter((name) => ['tmp', 'part'].some((end) => parseSnapshotName(name, end) !== undefined));
  const found: SnapshotInspection[] = [];
  for (const name of complete)
    found.push(await withFile(files.openToRead(name), (file) => verify(file, files.path, name, group, crc32)));
  for (const name of unfinished) {
    const sizeBytes = await sizeOf(files, name);
    found.push({ file: `${files.path}/${name}`, ...numbersOf(name), sizeBytes, state: 'unfinished' });
  }
  return found;
}

async function verify(
  file: ReadableFile,
  directory: string,
  name: string,
  group: number,
  crc32: Crc32,
): Promise<SnapshotInspection> {
  const path = `${directory}/${name}`;
  try {
    const reader = await SnapshotFileReader.open(file, path, group, crc32);
    await reader.verify();
    return { file: path, ...numbersOf(name), sizeBytes: reader.foot.sizeBytes, state: 'good' };
  } catch (error) {
    // A file of another version is intact, and a repair must not discard it.
    if (!(error instanceof FlotillaError) || error.code === 'FORMAT_UNSUPPORTED') throw error;
    const what = error.message.replace(`snapshot ${path}: `, '').replace(/; an older one.*$/, '');
    return { file: path, ...numbersOf(name), sizeBytes: await file.sizeBytes(), state: 'damaged', what };
  }
}

function numbersOf(name: string): { index: number; term: number } {
  const ending = name.slice(name.lastIndexOf('.') + 1);
  return parseSnapshotName(name, ending) ?? { index: 0, term: 0 };
}

const REBUILD =
  'stop the node, move its data aside with `flotilla wal repair DIR --discard-damaged`, then remove this director ' +
  'from the cluster and add it again: it is rebuilt from its peers';
const TRUNCATION_ADVICE = 'nothing: the node truncates it when it starts, or `flotilla wal repair DIR` does';
const ATTEMPTS_MAX = 4;
