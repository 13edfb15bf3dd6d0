import { FlotillaError } from '../../base/index.js';

/** The tags of a worker, by name. */
export type Tags = Readonly<Record<string, string>>;

/** A parsed filter. It returns whether a worker with these tags may serve the call. */
export type Filter = (tags: Tags) => boolean;

/** A parsed filter that also knows the worker's id. */
export type WorkerFilter = (worker: Subject) => boolean;

interface Subject {
  readonly id?: string;
  readonly tags: Tags;
}

/**
 * Parses a worker filter: terms separated by commas, all of which must hold.
 *
 * | term | holds when the worker |
 * |---|---|
 * | `key=value` | has the tag with that value |
 * | `key!=value` | has the tag with another value, or does not have it |
 * | `key in (a,b)` | has the tag with one of the values |
 * | `key not in (a,b)` | has the tag with none of the values, or does not have it |
 * | `key` | has the tag |
 * | `!key` | does not have the tag |
 *
 * Keys and values consist of letters, digits and `. _ - / : @ + *`. A value with other characters is written in double
 * quotes. An empty filter matches every worker.
 *
 * @throws FlotillaError `FILTER_INVALID` with the position of the mistake
 */
export function parseFilter(text: string): Filter {
  const matches = parseWorkerFilter(text);
  return (tags) => matches({ tags });
}

/**
 * Like {@link parseFilter}, but the key `@id` has the worker's id as its value. So does `id`, unless the worker has such a tag.
 *
 * @throws FlotillaError `FILTER_INVALID`
 */
export function parseWorkerFilter(text: string): WorkerFilter {
  const parser = new FilterParser(text);
  const terms = parser.terms();
  const [first] = terms;
  if (first === undefined) return () => true;
  if (terms.length === 1) return first;
  return (worker) => terms.every((term) => term(worker));
}

/** Narrows a filter to one worker. The condition comes last, so that an error has the position in the user's text. */
export function withWorkerId(text: string | undefined, id: string): string {
  return text === undefined || text.trim() === '' ? `${ID_KEY}=${id}` : `${text},${ID_KEY}=${id}`;
}

/** The id that {@link withWorkerId} has added to a filter. */
export function workerIdIn(text: string | undefined): string | undefined {
  return /(?:^|,)@id=([\w.-]+)$/.exec(text ?? '')?.[1];
}

/** Returns the tags, as `name=value`, that every worker matching a valid filter has. */
export function requiredTags(text: string): string[] {
  const parser = new FilterParser(text);
  parser.terms();
  return [...parser.required].filter((tag) => !tag.startsWith(`${ID_KEY}=`));
}

class FilterParser {
  readonly required = new Set<string>();
  private readonly text: string;
  private at = 0;

  constructor(text: string) {
    this.text = text;
  }

  terms(): WorkerFilter[] {
    const terms: WorkerFilter[] = [];
    this.skipSpace();
    if (this.at === this.text.length) return terms;
    for (;;) {
      terms.push(this.term());
      if (this.at === this.text.length) return terms;
      this.expect(',', '"," or the end');
    }
  }

  private term(): WorkerFilter {
    if (this.accept('!')) {
      const key = this.word('a tag name after "!"');
      return ({ tags }) => !Object.hasOwn(tags, key);
    }
    const key = this.word('a tag name');
    if (this.accept('!=')) {
      const value = this.value();
      return (worker) => valueAt(worker, key) !== value;
    }
    if (this.accept('=')) {
      this.accept('=');
      const value = this.value();
      this.required.add(`${key}=${value}`);
      return (worker) => valueAt(worker, key) === value;
    }
    if (this.at === this.text.length || this.text[this.at] === ',') return ({ tags }) => Object.hasOwn(tags, key);
    return this.setTerm(key);
  }

  private setTerm(key: string): WorkerFilter {
    const start = this.at;
    const operator = WORD.test(this.text[this.at] ?? '') ? this.word('an operator') : '';
    const negated = operator === 'not';
    if (negated ? this.word('"in" after "not"') !== 'in' : operator !== 'in') {
      this.fail(start, '"=", "!=", "in", "not in" or ","');
    }
    const values = this.values();
    if (!negated && values.size === 1) this.required.add(`${key}=${[...values][0]}`);
    return (worker) => values.has(valueAt(worker, key)) !== negated;
  }

  private values(): Set<string | undefined> {
    this.expect('(', '"("');
    const values = new Set<string | undefined>([this.value()]);
    while (!this.accept(')')) {
      this.expect(',', '"," or ")"');
      values.add(this.value());
    }
    return values;
  }

  private value(): string {
    return this.text[this.at] === '"' ? this.quoted() : this.word('a value');
  }

  private quoted(): string {
    const end = this.text.indexOf('"', this.at + 1);
    if (end < 0) this.fail(this.at, 'a closing quote for this one');
    const value = this.text.slice(this.at + 1, end);
    this.at = end + 1;
    this.skipSpace();
    return value;
  }

  private word(expected: string): string {
    const start = this.at;
    while (this.at < this.text.length && WORD.test(this.text[this.at] ?? '')) this.at += 1;
    if (this.at === start) this.fail(start, expected);
    const word = this.text.slice(start, this.at);
    this.skipSpace();
    return word;
  }

  /** Moves past `token` if it comes next. */
  private accept(token: string): boolean {
    if (!this.text.startsWith(token, this.at)) return false;
    this.at += token.length;
    this.skipSpace();
    return true;
  }

  private expect(token: string, expected: string): void {
    if (!this.accept(token)) this.fail(this.at, expected);
  }

  private skipSpace(): void {
    while (this.text[this.at] === ' ' || this.text[this.at] === '\t') this.at += 1;
  }

  private fail(at: number, expected: string): never {
    const found = at < this.text.length ? JSON.stringify(this.text[at]) : 'its end';
    throw new FlotillaError(
      'FILTER_INVALID',
      `filter ${JSON.stringify(this.text)}: expected ${expected} at position ${at + 1}, found ${found}`,
    );
  }
}

function valueAt({ id, tags }: Subject, key: string): string | undefined {
  if (key === ID_KEY) return id;
  if (Object.hasOwn(tags, key)) return tags[key];
  return key === 'id' ? id : undefined;
}

const ID_KEY = '@id';
const WORD = /[A-Za-z0-9._\-/:@+*]/;
