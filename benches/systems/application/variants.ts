/** A configuration of Flotilla that runs as a separate system, so that it can be compared with the usual one. */
export interface Variant {
  /** The system whose options it changes. */
  readonly of: string;
  readonly transport: { readonly collectAfterBytes: number };
}

export const VARIANTS: Readonly<Record<string, Variant>> = {
  'matrixai-collect': { of: 'matrixai', transport: { collectAfterBytes: 3 * 2 ** 20 } },
};
