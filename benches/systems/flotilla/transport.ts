/** Changes the option `transport` of all Flotilla nodes of the run. They run in child processes, which inherit the environment. */
export function useTransport(changes: Partial<BenchTransport>): void {
  process.env[VARIABLE] = JSON.stringify({ ...benchTransport(), ...changes });
}

/** The option `transport` of a node in a bench. */
export function benchTransport(): BenchTransport {
  return { datagramBytesMax: 'auto', ...(JSON.parse(process.env[VARIABLE] ?? '{}') as Partial<BenchTransport>) };
}

interface BenchTransport {
  readonly datagramBytesMax: 'auto' | number;
  readonly longPackets?: LongPackets;
  readonly socketBufferBytes?: number | undefined;
  readonly collectAfterBytes?: number;
}

export const LONG_PACKETS = ['off', 'bulk', 'directors', 'all'] as const;
export type LongPackets = (typeof LONG_PACKETS)[number];

const VARIABLE = 'FLOTILLA_BENCH_TRANSPORT';
