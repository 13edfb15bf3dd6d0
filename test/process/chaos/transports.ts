import type { Options } from '../../../src/index.js';

/**
 * - `auto`: QUIC with the engine that loads
 * - `addon`, `matrixai`: QUIC with that engine; `mixed`: both, alternately
 * - `tcp`: TLS over TCP, and no UDP passes
 * - `fallback`: link faults affect only UDP, so nodes fall back to TCP and return
 */
export const TRANSPORTS = ['auto', 'addon', 'matrixai', 'mixed', 'tcp', 'fallback'] as const;

export type ChaosTransport = (typeof TRANSPORTS)[number];

/** The `transport` options of the node or client with this number. */
export function transportOptions(transport: ChaosTransport, index: number): NonNullable<Options['transport']> {
  if (transport === 'tcp') return { protocol: 'tcp' };
  if (transport === 'auto' || transport === 'fallback') return { protocol: 'auto' };
  if (transport === 'mixed') return { engine: index % 2 === 0 ? 'addon' : 'matrixai', protocol: 'quic' };
  return { engine: transport, protocol: 'quic' };
}

export function usesTcp(transport: ChaosTransport): boolean {
  return transport === 'tcp' || transport === 'fallback';
}
