import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { FlotillaError, formatAddress, parseAddress } from '../../base/index.js';
import { CommandFailure } from '../failure.js';
import { writeAtomically } from '../output/write-file.js';
import { makeDataDirectory } from '../serving/data-directory.js';
import { freePorts } from './free-ports.js';

export interface ClusterDataOptions {
  /** Directory that is kept between runs; `undefined` for a temporary one. */
  readonly dir: string | undefined;
  /** Number of directors. */
  readonly directors: number;
  /** `HOST:PORT` of the first director. The others use the following ports; with port 0 all use free ports. */
  readonly listen: string;
  /** The user gave `listen`, so it must match the address of an earlier run with the same directory. */
  readonly isListenGiven: boolean;
}

/** The addresses and data directories of the directors that `flotilla up` starts. */
export class ClusterData {
  /** `HOST:PORT` of each director by id, beginning with d1. */
  readonly addresses: ReadonlyMap<string, string>;
  private readonly dir: string;
  private readonly isTemporary: boolean;

  private constructor(dir: string, isTemporary: boolean, addresses: ReadonlyMap<string, string>) {
    this.dir = dir;
    this.isTemporary = isTemporary;
    this.addresses = addresses;
  }

  /**
   * Opens the data directory. The directors of an existing cluster know each other's addresses, so a reused directory
   * also determines the addresses.
   *
   * @throws FlotillaError `FILE_UNUSABLE`, `ADDRESS_UNREACHABLE`; CommandFailure when the directory belongs to a
   *   cluster with a different address or number of directors
   */
  static async open(options: ClusterDataOptions): Promise<ClusterData> {
    const { dir } = options;
    if (dir === undefined) {
      const addresses = await chooseAddresses(options);
      return new ClusterData(mkdtempSync(join(tmpdir(), 'flotilla-up-')), true, addresses);
    }
    makeDataDirectory(dir);
    const file = join(dir, RECORD);
    const earlier = readRecord(file);
    if (earlier !== undefined) {
      checkSame(options, earlier);
      return new ClusterData(dir, false, earlier);
    }
    if (DIRECTOR_FILES.some((name) => existsSync(join(dir, name)))) {
      throw new CommandFailure(
        `--data ${dir} is the data directory of one director: start it with \`flotilla director\`, or restore into ${join(dir, 'd1')} (and d2, ...) for \`flotilla up\``,
      );
    }
    const addresses = await chooseAddresses(options);
    await writeAtomically(file, Buffer.from(`${JSON.stringify({ directors: Object.fromEntries(addresses) })}\n`));
    return new ClusterData(dir, false, addresses);
  }

  /** The data directory of one director. */
  of(id: string): string {
    return join(this.dir, id);
  }

  /** Removes a temporary directory. Idempotent. */
  remove(): void {
    if (this.isTemporary) rmSync(this.dir, { recursive: true, force: true, maxRetries: 3 });
  }
}

async function chooseAddresses({ directors, listen }: ClusterDataOptions): Promise<Map<string, string>> {
  const { host, port } = parseAddress(listen);
  const ports =
    port === 0 ? await freePorts(host, directors) : Array.from({ length: directors }, (_, index) => port + index);
  return new Map(ports.map((each, index) => [`d${index + 1}`, formatAddress({ host, port: each })]));
}

function checkSame({ dir, directors, listen, isListenGiven }: ClusterDataOptions, earlier: Map<string, string>): void {
  const first = earlier.get('d1') ?? '';
  const isElsewhere = isListenGiven && !listen.endsWith(':0') && listen !== first;
  if (earlier.size === directors && !isElsewhere) return;
  throw new CommandFailure(
    `--data ${dir} holds a cluster of --directors ${earlier.size} at --listen ${first}: use these values, or another directory`,
  );
}

function readRecord(file: string): Map<string, string> | undefined {
  let text: string;
  try {
    text = readFileSync(file, 'utf8');
  } catch {
    return undefined;
  }
  try {
    const { directors } = JSON.parse(text) as { readonly directors: Readonly<Record<string, string>> };
    return new Map(Object.entries(directors).map(([id, address]) => [id, formatAddress(parseAddress(address))]));
  } catch {
    throw new FlotillaError(
      'FILE_UNUSABLE',
      `${file} was not written by flotilla up; choose another directory with --data`,
    );
  }
}

const RECORD = 'up.json';
/** What `flotilla restore` and `flotilla director` write. `up` would ignore them and start an empty cluster. */
const DIRECTOR_FILES = ['initial.backup', 'node.json'];
