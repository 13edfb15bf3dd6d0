/** Sets the datagram size of all Flotilla nodes of the run. They run in child processes, which inherit the environment. */
export function useDatagrams(bytes: number | undefined): void {
  if (bytes === undefined) delete process.env[VARIABLE];
  else process.env[VARIABLE] = String(bytes);
}

/** Sets `transport.longPackets` in the same way. */
export function useLongPackets(value: LongPackets): void {
  process.env[LONG_PACKETS_VARIABLE] = value;
}

/** The option `transport` of a node in a bench. */
export function benchTransport(): { readonly datagramBytesMax: 'auto' | number; readonly longPackets: LongPackets } {
  const bytes = process.env[VARIABLE];
  const longPackets = LONG_PACKETS.find((value) => value === process.env[LONG_PACKETS_VARIABLE]) ?? 'bulk';
  return { datagramBytesMax: bytes === undefined ? 'auto' : Number(bytes), longPackets };
}

export const LONG_PACKETS = ['off', 'bulk', 'all'] as const;
export type LongPackets = (typeof LONG_PACKETS)[number];

const VARIABLE = 'FLOTILLA_BENCH_DATAGRAM';
const LONG_PACKETS_VARIABLE = 'FLOTILLA_BENCH_LONG_PACKETS';
