import type { ChartedFigure } from '../../harness/suite.js';
import type { ImageSide } from './images.js';
import type { Load } from './node-process.js';
import { ORDER_ITEMS } from './order.js';
import type { Direction } from './stack.js';
import type { TokenLoad } from './tokens.js';

/** A case with its main metric. Orders come in a `burst`, or as a `sustained` load with a lead-in and longer rounds. */
export type ApplicationCase = CallsCase | TokensCase | StreamCase | OneCallCase;

interface CallsCase extends ChartedFigure {
  readonly kind: 'burst' | 'sustained' | 'images';
  readonly load: Load;
}

interface TokensCase extends ChartedFigure {
  readonly kind: 'tokens';
  readonly load: TokenLoad;
}

interface StreamCase extends ChartedFigure {
  readonly kind: 'stream';
  readonly direction: Direction;
}

interface OneCallCase extends ChartedFigure {
  readonly kind: 'one-call';
}

type Size = keyof typeof ORDER_ITEMS;
type Metric = Pick<ChartedFigure, 'metric' | 'unit' | 'better'>;

const CPU: Metric = { metric: 'cpuUsPerCall', unit: 'CPU time per call in µs', better: 'lower' };
const MESSAGE_CPU: Metric = { metric: 'cpuUsPerMessage', unit: 'CPU time per message in µs', better: 'lower' };
const LATENCY: Metric = { metric: 'p99Ms', unit: 'p99 latency in ms', better: 'lower' };
const RATE: Metric = { metric: 'rps', unit: 'Calls per second', better: 'higher' };
const THROUGHPUT: Metric = { metric: 'throughput', unit: 'MB per second', better: 'higher' };
const RUN_TIME: Metric = { metric: 'wallMs', unit: 'Time from start to exit in ms', better: 'lower' };

export const STREAM_BYTES = 100_000_000;

/** Heavy loads come last, because the long packets that they turn on would outlast them and favour a lighter case. */
export const CASES: readonly ApplicationCase[] = [
  openLoopCase('burst', '1KB', 1_000, CPU),
  openLoopCase('burst', '2KB', 1_000, CPU),
  openLoopCase('sustained', '10KB', 300, CPU),
  openLoopCase('burst', '1KB', 5_000, LATENCY),
  openLoopCase('burst', '2KB', 5_000, LATENCY),
  openLoopCase('burst', '10KB', 1_000, CPU),
  openLoopCase('burst', '10KB', 5_000, LATENCY),
  tokensCase({ streams: 500, tokensPerSecond: 30 }),
  closedLoopCase('1KB', 64),
  closedLoopCase('2KB', 64),
  closedLoopCase('10KB', 64),
  closedLoopCase('100KB', 16),
  closedLoopCase('100KB', 64),
  imageCase('request', 4),
  imageCase('request', 32),
  imageCase('reply', 4),
  { kind: 'stream', case: 'upload-100MB', title: 'An upload of 100 MB', direction: 'upload', ...THROUGHPUT },
  { kind: 'stream', case: 'download-100MB', title: 'A download of 100 MB', direction: 'download', ...THROUGHPUT },
  { kind: 'one-call', case: 'one-call', title: 'A process that makes one call', ...RUN_TIME },
];

function openLoopCase(kind: CallsCase['kind'], size: Size, ratePerSecond: number, metric: Metric): CallsCase {
  const title = `${size}, ${ratePerSecond.toLocaleString('en-US')} calls/s`;
  const load = { items: ORDER_ITEMS[size], ratePerSecond };
  return { kind, case: `${size}-r${ratePerSecond}`, title, load, ...metric };
}

function closedLoopCase(size: Size, callers: number): CallsCase {
  const load = { items: ORDER_ITEMS[size], callers };
  return { kind: 'sustained', case: `${size}-c${callers}`, title: `${size}, ${callers} callers`, load, ...RATE };
}

function imageCase(image: ImageSide, callers: number): CallsCase {
  const title = `A ${image} of 1 MB, ${callers} callers`;
  return { kind: 'images', case: `${image}-1MB-c${callers}`, title, load: { image, callers }, ...RATE };
}

function tokensCase(load: TokenLoad): TokensCase {
  const title = `${load.streams} streams of ${load.tokensPerSecond} tokens/s`;
  return { kind: 'tokens', case: `tokens-${load.streams}`, title, load, ...MESSAGE_CPU };
}
