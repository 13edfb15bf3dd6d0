import type { Options } from '../../../src/index.js';

/** The options that select each transport. QUIC is the default, with the engine of the test runner's `--engine`. */
export const TRANSPORTS: Readonly<Record<string, Options>> = { QUIC: {}, TCP: { transport: { protocol: 'tcp' } } };
