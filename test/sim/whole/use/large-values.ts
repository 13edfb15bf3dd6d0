import { LIMITS, Prng } from '../../../../src/base/index.js';
import { COMMAND_LEVEL } from '../../../../src/metadata/index.js';
import { limitsAt } from '../../../../src/metadata/machine/check-command.js';
import type { ClientMachine, User } from '../client-machine.js';
import { SILENCE_MS } from '../limits.js';
import type { World } from '../world.js';

/** Writes large values during the faults, some of them concurrently. */
export function startLargeValues({ machine, client, random: parent }: User): void {
  const { world, process } = machine;
  const random = parent.fork('large values');
  const { valueBytesMax } = limitsAt(world.options.oldLevel ?? COMMAND_LEVEL);
  for (let left = 1 + random.int(3); left > 0; left -= 1) {
    const atMs = random.float() * WRITING_MS;
    const bytes = random.chance(0.3) ? valueBytesMax : Math.ceil(random.float() ** 2 * valueBytesMax);
    const timeoutMs = random.chance(0.3) ? 5_000 : 40_000;
    if (atMs < world.nowMs) continue;
    process.setTimer(atMs - world.nowMs, () => {
      let hasEnded = false;
      world.expectEnd(machine, timeoutMs, `the write of ${bytes} bytes`, () => hasEnded);
      const end = (isWritten: boolean): void => {
        hasEnded = true;
        if (isWritten) world.progress.largeWrites += 1;
      };
      client.metadata.put(KEY, noise(bytes), { timeoutMs }).then(
        () => end(true),
        () => end(false),
      );
    });
  }
}

/** The bytes of large packets, and those of the value at all directors together. */
export interface Traffic {
  readonly bytesSent: number;
  readonly bytesCommitted: number;
}

/**
 * After the faults, a value of the maximum size and a burst of smaller ones are written in the time that the links need for them.
 * Each travels once to the leader and once to each follower, and the other client keeps its lock meanwhile.
 */
export async function demandLargeWrites(world: World): Promise<Traffic> {
  if (world.options.link === undefined) return { bytesSent: 0, bytesCommitted: 0 };
  // The faults leave transfers in progress, a route through a follower, and dead connections that only a call detects.
  for (let left = WARM_UPS_MAX; left > 0; left -= 1) {
    if (!isWasteful(await writeEverywhere(world, [BULK_BYTES], SILENCE_MS + WRITTEN_MS))) break;
  }
  const traffic = await writeEverywhere(world, [...BURST, VALUE_BYTES_MAX], WRITTEN_MS, isWasteful);
  if (isWasteful(traffic)) world.checks.fail(`more than ${OVERHEAD_MAX} bytes were sent for each byte committed`);
  world.checks.assertNone();
  return traffic;
}

function isWasteful({ bytesSent, bytesCommitted }: Traffic): boolean {
  return bytesSent > bytesCommitted * OVERHEAD_MAX;
}

/** Writes values concurrently. Waits until all directors have applied them and all transfers have ended, or until `givesUp`. */
async function writeEverywhere(world: World, sizes: readonly number[], maxMs: number, givesUp?: typeof isWasteful) {
  const { links, directors, checks, nowMs: startMs } = world;
  const { client } = world.clients[0] as ClientMachine;
  const { dataBytes } = links;
  const bytes = sizes.reduce((sum, size) => sum + size, 0);
  const traffic = (): Traffic => ({ bytesSent: links.dataBytes - dataBytes, bytesCommitted: directors.length * bytes });
  let revision = Number.POSITIVE_INFINITY;
  Promise.all(sizes.map((size) => client?.metadata.put(KEY, noise(size), { timeoutMs: 120_000 }))).then(
    (replies) => {
      revision = Math.max(...replies.map((reply) => reply?.revision ?? revision));
    },
    (error: unknown) => checks.fail(`a large write failed in good weather: ${String(error)}`),
  );
  const isEverywhere = () => directors.every(({ metadata }) => (metadata?.machine.revision ?? 0) >= revision);
  if (!(await world.runWithTransfers(maxMs, () => (isEverywhere() && links.isIdle) || givesUp?.(traffic()) === true))) {
    checks.fail(`writes of ${bytes} bytes are still on their way after ${Math.round(world.nowMs - startMs)} ms`);
  }
  checks.assertNone();
  return traffic();
}

let randomBytes: Uint8Array | undefined;

/** Bytes that do not compress. They are the same in all runs, because generating them takes long. */
function noise(bytes: number): Uint8Array {
  randomBytes ??= new Prng('large values').bytes(VALUE_BYTES_MAX);
  return randomBytes.subarray(0, bytes);
}

const KEY = 'large';
const VALUE_BYTES_MAX = LIMITS.kvLargeValueBytesMax;
/** A value that travels on the bulk connection. */
const BULK_BYTES = 300_000;
/** These values are too small to be sent ahead of their entries, so they delay the log. */
const BURST = Array.from({ length: 8 }, () => 200_000);
const WARM_UPS_MAX = 3;
/** The values are written within this time from the start of a run. */
const WRITING_MS = 12_000;
/** The time for slow start and for the disks, in addition to that of the links. */
const WRITTEN_MS = 5_000;
/** The bytes on the wire for each byte of a value. */
const OVERHEAD_MAX = 1.1;
