/** Changes the option `transport` of all Flotilla nodes of the run. They run in child processes, which inherit the environment. */
export function useTransport(changes: Partial<BenchTransport>): void {
  process.env[VARIABLE] = JSON.stringify({ ...benchTransport(), ...changes });
}

/** The option `transport` of a node in a benchmark. */
export function benchTransport(): BenchTransport {
  return { datagramBytesMax: 'auto', ...(JSON.parse(process.env[VARIABLE] ?? '{}') as Partial<BenchTransport>) };
}

/** The systems that are Flotilla on one of its transports. The system `flotilla` has the default options. */
export const TRANSPORTS: Readonly<Record<string, Partial<BenchTransport>>> = {
  addon: { protocol: 'quic', engine: 'addon' },
  matrixai: { protocol: 'quic', engine: 'matrixai' },
  tcp: { protocol: 'tcp' },
};

/** Makes the nodes of this process use the transport of a system, if it names one. */
export function useTransportOf(system: string): void {
  useTransport(TRANSPORTS[system] ?? {});
}

/** The environment of a child process whose nodes use the transport of a system. */
export function environmentOf(system: string): NodeJS.ProcessEnv {
  return { ...process.env, [VARIABLE]: JSON.stringify({ ...benchTransport(), ...TRANSPORTS[system] }) };
}

interface BenchTransport {
  readonly protocol?: 'quic' | 'tcp' | undefined;
  readonly engine?: 'addon' | 'matrixai' | undefined;
  readonly congestionControl?: 'cubic' | 'reno' | 'bbr';
  readonly handshakeTimeoutMs?: number;
  readonly datagramBytesMax: 'auto' | number;
  readonly longPackets?: LongPackets;
  readonly socketBufferBytes?: number | undefined;
  readonly collectAfterBytes?: number;
}

export const LONG_PACKETS = ['auto', 'off', 'bulk', 'directors', 'all'] as const;
export type LongPackets = (typeof LONG_PACKETS)[number];

const VARIABLE = 'FLOTILLA_BENCH_TRANSPORT';
