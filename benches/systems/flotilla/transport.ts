/** Sets the datagram size of all Flotilla nodes of the run. They run in child processes, which inherit the environment. */
export function useDatagrams(bytes: number | undefined): void {
  if (bytes === undefined) delete process.env[VARIABLE];
  else process.env[VARIABLE] = String(bytes);
}

/** The option `transport` of a node in a bench. */
export function benchTransport(): { readonly datagramBytesMax: 'auto' | number } {
  const bytes = process.env[VARIABLE];
  return { datagramBytesMax: bytes === undefined ? 'auto' : Number(bytes) };
}

const VARIABLE = 'FLOTILLA_BENCH_DATAGRAM';
