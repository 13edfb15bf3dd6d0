/** The messages of token streams, as a language model emits them, and their schedule. */

export interface Token {
  /** The position in its stream. Token 0 is sent immediately, and shows that the stream is open. */
  readonly index: number;
  readonly text: string;
}

/** Opens the stream with this number, and passes each token to `onToken`. Resolves when the stream has ended. */
export type OpenTokens = (stream: number, onToken: (token: Token) => void) => Promise<void>;

export interface TokenLoad {
  readonly streams: number;
  /** Of each stream. */
  readonly tokensPerSecond: number;
}

/** A period in which the open streams send tokens round-robin, at equal intervals. */
export interface TokenSchedule extends TokenLoad {
  /** On the clock of `machineMs`. */
  readonly startMs: number;
  readonly tokensPerStream: number;
}

/** When the token with this sequence number is due. Stream S sends the numbers S, S + `streams` and so on. */
export function dueMsOf({ startMs, streams, tokensPerSecond }: TokenSchedule, sequence: number): number {
  return startMs + (1_000 * sequence) / (streams * tokensPerSecond);
}

export function tokenOf(index: number): Token {
  return { index, text: TEXTS[index % TEXTS.length] as string };
}

export function* tokensOf(count: number): Generator<Token> {
  for (let index = 0; index < count; index++) yield tokenOf(index);
}

const TEXTS = [' The', ' parcel', ' is', ' with', ' your', ' neighbour', ',', ' un', 'opened', '.'];
