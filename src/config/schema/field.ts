/**
 * Constructors for the schemas of single options. Each schema accepts the forms that users may write, such as `'30s'`,
 * outputs a plain number, and carries the option's documentation. The message of a schema is the set of allowed values;
 * `check-options.ts` adds the key and the given value.
 */
import * as v from 'valibot';
import {
  DURATION_FORMS,
  type Duration,
  FlotillaError,
  LIMITS,
  parseDuration,
  parseNumber,
  parseSize,
  SIZE_FORMS,
  type Size,
} from '../../base/index.js';

/** The documentation of one option, apart from what its schema implies. */
export interface FieldText {
  /** What the option does. */
  readonly what: string;
  /** The effect of a larger value, if it is not obvious. */
  readonly larger?: string;
  /** The effect of a smaller value, if it is not obvious. */
  readonly smaller?: string;
  /** Describes the default of an option when it depends on other options. */
  readonly defaultText?: string;
}

export interface FieldMetadata extends FieldText {
  readonly kind: 'duration' | 'size' | 'integer' | 'ratio' | 'choice' | 'flag' | 'text';
  readonly allowed: string;
}

/** The schema of one option. Its type omits the steps of the pipe, which the declarations would repeat for every option. */
export type Field<Input, Output = Input> = v.GenericSchema<Input, Output>;

export interface Range {
  readonly min: number;
  readonly max: number;
  /** The meaning of the value 0, if 0 is allowed although it is outside the range. */
  readonly zero?: string;
}

export function duration(range: Range, text: FieldText) {
  return numeric<Duration>('duration', range, text, parseDuration);
}

export function size(range: Range, text: FieldText) {
  return numeric<Size>('size', range, text, parseSize);
}

export function integer(range: Range, text: FieldText) {
  return numeric<number>('integer', range, text, wholeNumber);
}

export function ratio(range: Range, text: FieldText) {
  return numeric<number>('ratio', range, text, parseNumber);
}

export function choice<const Choice extends string>(choices: readonly Choice[], text: FieldText): Field<Choice> {
  const allowed = choices.join(', ');
  return v.pipe(
    v.custom<Choice>((input) => choices.some((known) => known === input), allowed),
    v.metadata({ ...text, kind: 'choice', allowed } satisfies FieldMetadata),
  );
}

/**
 * Reads the default of a {@link choice} from an environment variable. An empty variable counts as unset.
 *
 * @throws FlotillaError `OPTION_INVALID`
 */
export function choiceFromEnvironment<Choice extends string>(
  variable: string,
  choices: readonly Choice[],
  unset: Choice,
): Choice {
  const given = process.env[variable] || unset;
  const known = choices.find((each) => each === given);
  if (known !== undefined) return known;
  const problem = `the environment variable ${variable} is ${JSON.stringify(given)}; allowed: ${choices.join(', ')}`;
  throw new FlotillaError('OPTION_INVALID', problem);
}

/** A size, or one of the given words. */
export function sizeOr<const Word extends string>(
  words: readonly Word[],
  range: Range,
  text: FieldText,
): Field<Word | Size, Word | number> {
  const allowed = `${words.join(', ')} or ${rangeText(range)}`;
  const isWord = (input: unknown): input is Word => words.some((word) => word === input);
  return v.pipe(
    v.custom<Word | Size>(
      (input) => isWord(input) || within(parseSize(input), range),
      numericErrorMessage('size', allowed),
    ),
    v.transform((input): Word | number => (isWord(input) ? input : parseSize(input))),
    v.metadata({ ...text, kind: 'size', allowed } satisfies FieldMetadata),
  );
}

export function flag(text: FieldText): Field<boolean> {
  const allowed = 'true, false';
  return v.pipe(
    v.custom<boolean>((input) => typeof input === 'boolean', allowed),
    v.metadata({ ...text, kind: 'flag', allowed } satisfies FieldMetadata),
  );
}

/** A short word without white space or control characters. */
export function word(lengthMax: number, text: FieldText): Field<string> {
  const allowed = `1..${lengthMax} characters without white space`;
  return v.pipe(
    v.custom<string>((input) => {
      return typeof input === 'string' && input.length <= lengthMax && /^[^\s\p{Cc}]+$/u.test(input);
    }, allowed),
    v.metadata({ ...text, kind: 'text', allowed } satisfies FieldMetadata),
  );
}

/** Any text without control characters. An empty string means that the option is not set. */
export function text(lengthMax: number, documentation: FieldText): Field<string> {
  const allowed = `up to ${lengthMax} characters`;
  return v.pipe(
    v.custom<string>((input) => {
      return typeof input === 'string' && input.length <= lengthMax && !/\p{Cc}/u.test(input);
    }, allowed),
    v.metadata({ ...documentation, kind: 'text', allowed } satisfies FieldMetadata),
  );
}

/** A list of names of application headers. The output is in lower case, as handlers receive them. */
export function headerNames(text: FieldText): Field<readonly string[]> {
  const { propagatedHeadersMax: countMax, propagatedHeaderNameCharsMax: lengthMax } = LIMITS;
  const allowed = `a list of up to ${countMax} header names that do not begin with flotilla-`;
  const isName = (name: unknown): boolean =>
    typeof name === 'string' && name.length <= lengthMax && /^(?!flotilla-)[a-z\d][\w.-]*$/i.test(name);
  return v.pipe(
    v.custom<readonly string[]>(
      (input) => Array.isArray(input) && input.length <= countMax && [...input].every(isName),
      `${allowed}, such as ["x-request-id"], each of up to ${lengthMax} letters, digits, "-", "_" and "."`,
    ),
    v.transform((names): readonly string[] => names.map((name) => name.toLowerCase())),
    v.metadata({ ...text, kind: 'text', allowed } satisfies FieldMetadata),
  );
}

function numeric<Input>(
  kind: 'duration' | 'size' | 'integer' | 'ratio',
  range: Range,
  text: FieldText,
  read: (input: unknown) => number,
): Field<Input, number> {
  const allowed = rangeText(range);
  return v.pipe(
    v.custom<Input>((input) => within(read(input), range), numericErrorMessage(kind, allowed)),
    v.transform((input): number => read(input)),
    v.metadata({ ...text, kind, allowed } satisfies FieldMetadata),
  );
}

/** The error message of a numeric option. It lists the units only if the value was a string. */
function numericErrorMessage(
  kind: FieldMetadata['kind'],
  allowed: string,
): (issue: { readonly input: unknown }) => string {
  const forms = FORMS[kind] ?? 'a number without a unit';
  return ({ input }) => (typeof input === 'string' ? `${allowed} (${forms})` : allowed);
}

const FORMS: Readonly<Record<string, string>> = { duration: DURATION_FORMS, size: SIZE_FORMS };

function rangeText({ min, max, zero }: Range): string {
  return zero === undefined ? `${min}..${max}` : `0 (${zero}) or ${min}..${max}`;
}

function within(value: number, { min, max, zero }: Range): boolean {
  return (value === 0 && zero !== undefined) || (value >= min && value <= max);
}

function wholeNumber(input: unknown): number {
  const value = parseNumber(input);
  return Number.isSafeInteger(value) ? value : Number.NaN;
}
