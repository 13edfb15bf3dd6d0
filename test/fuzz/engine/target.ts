/** A module in `test/fuzz/targets`. Its name is that of the target. */
export interface FuzzTarget {
  /** Valid inputs, made by the encoders. */
  seeds(): Iterable<Uint8Array> | AsyncIterable<Uint8Array>;
  /**
   * Gives the input to the decoder. Throws if the decoder violates its contract. `data` is at most {@link
   * INPUT_BYTES_MAX} long.
   */
  fuzz(data: Buffer): void | Promise<void>;
}

export const INPUT_BYTES_MAX = 4_096;
/** The global variable with the counters of the branches. */
export const COUNTERS = 'fuzzCounters';
