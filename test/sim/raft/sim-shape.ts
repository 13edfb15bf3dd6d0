import type { Prng } from '../../../src/base/index.js';
import type { RaftOptions } from '../../../src/raft/core/options.js';
import { drawLink, type LinkShape } from '../bottleneck/lossy-link.js';

/** The parameters of one run, derived once from its seed. */
export interface SimShape {
  /** The only fault is that leaders change as fast as possible (see `SimAttacks`). */
  readonly isDuel: boolean;
  /** The initial number of members. */
  readonly founders: number;
  readonly loss: number;
  readonly repeats: number;
  readonly delayMsMax: number;
  /** With a link, Raft's messages travel on reliable streams (see `SimStreams`), and some entries are large. */
  readonly link: LinkShape | undefined;
  readonly diskMsMax: number;
  readonly clients: number;
  readonly keys: number;
  /** Idle groups quiesce, and there are pauses without requests. */
  readonly isSleepy: boolean;
  readonly options: RaftOptions;
}

export function drawShape(random: Prng): SimShape {
  const isDuel = random.chance(0.25);
  const loss = isDuel || random.chance(0.3) ? 0 : random.float() * 0.15;
  const repeats = random.float() * 0.1;
  const isFast = isDuel || random.chance(0.5);
  const delayMsMax = 2 + random.float() * (isFast ? 4 : 25);
  const diskMsMax = 0.2 + random.float() * (isFast ? 2 : 12);
  const sleep = random.fork('sleep');
  const isSleepy = sleep.chance(0.4);
  // All options are explicit, so that a seed produces the same run even if the defaults change.
  const options: RaftOptions = {
    electionTimeoutMs: 150,
    heartbeatIntervalMs: 30,
    quietAfterMs: isSleepy ? 20 + sleep.float() * 200 : Number.POSITIVE_INFINITY,
    clockDriftMax: 1.2,
    diskStallMs: 400,
    appendBytesMax: isDuel || random.chance(0.5) ? 1 : 4096,
    inFlightBytesMax: 4096,
    inFlightEntriesMax: random.chance(0.4) ? 1 : 1 + random.int(64),
    uncommittedBytesMax: 64 * MiB,
    applyBytesMax: 4 * MiB,
    readsPendingMax: 65_536,
  };
  const founders = isDuel ? 5 : 3 + random.int(5);
  return {
    isDuel,
    founders,
    loss,
    repeats,
    delayMsMax,
    link: isDuel ? undefined : drawShortLink(random.fork('link')),
    diskMsMax,
    clients: 3 + random.int(4),
    keys: 1 + random.int(4),
    isSleepy,
    options,
  };
}

/** Timeouts are shorter here than by default, and so are the delays of a link. */
function drawShortLink(random: Prng): LinkShape | undefined {
  if (!random.chance(0.3)) return undefined;
  const link = drawLink(random);
  return { ...link, rttMs: link.rttMs / 5, queueMs: link.queueMs / 5 };
}

const MiB = 2 ** 20;
