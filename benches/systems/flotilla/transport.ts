/** Sets the datagram size of all Flotilla nodes of the run. They run in child processes, which inherit the environment. */
export function useDatagrams(bytes: number | undefined): void {
  if (bytes === undefined) delete process.env[VARIABLE];
  else process.env[VARIABLE] = String(bytes);
}

/** Sets other options of `transport` in the same way. */
export function useTransport(options: Pick<BenchTransport, 'longPackets' | 'socketBufferBytes'>): void {
  process.env[OTHERS_VARIABLE] = JSON.stringify(options);
}

/** The option `transport` of a node in a bench. */
export function benchTransport(): BenchTransport {
  const bytes = process.env[VARIABLE];
  const others = JSON.parse(process.env[OTHERS_VARIABLE] ?? '{}') as Partial<BenchTransport>;
  return { ...others, datagramBytesMax: bytes === undefined ? 'auto' : Number(bytes) };
}

interface BenchTransport {
  readonly datagramBytesMax: 'auto' | number;
  readonly longPackets?: LongPackets;
  readonly socketBufferBytes?: number | undefined;
}

export const LONG_PACKETS = ['off', 'bulk', 'all'] as const;
export type LongPackets = (typeof LONG_PACKETS)[number];

const VARIABLE = 'FLOTILLA_BENCH_DATAGRAM';
const OTHERS_VARIABLE = 'FLOTILLA_BENCH_TRANSPORT';
