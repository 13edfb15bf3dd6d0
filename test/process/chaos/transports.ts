import type { Options } from '../../../src/index.js';

/**
 * - `auto`: QUIC with the engine that loads, and the fallback to TCP
 * - `addon`, `matrixai`: the same with that engine; `mixed`: both, alternately
 * - `tcp`: TLS over TCP, and no UDP passes
 * - `fallback`: link faults affect only UDP, so nodes fall back to TCP and return
 */
export const TRANSPORTS = ['auto', 'addon', 'matrixai', 'mixed', 'tcp', 'fallback'] as const;

export type ChaosTransport = (typeof TRANSPORTS)[number];

/** The `transport` options of the node or client with this number. */
export function transportOptions(transport: ChaosTransport, index: number): NonNullable<Options['transport']> {
  if (transport === 'tcp') return { protocol: 'tcp' };
  const protocol = usesTcp(transport) ? 'auto' : 'quic';
  if (transport === 'auto' || transport === 'fallback') return { protocol };
  if (transport === 'mixed') return { engine: index % 2 === 0 ? 'addon' : 'matrixai', protocol };
  return { engine: transport, protocol };
}

/** The TCP proxies need Linux, so elsewhere the QUIC transports run without the fallback. */
export function usesTcp(transport: ChaosTransport | undefined): boolean {
  if (transport === undefined) return false;
  return transport === 'tcp' || transport === 'fallback' || process.platform === 'linux';
}
