import { stripVTControlCharacters } from 'node:util';
import type { FileResult, Outcome } from '../../runner/messages.js';

export interface Difference {
  readonly reason: string;
  readonly tests: readonly ExpectedFailure[];
}

export interface ExpectedFailure {
  /** The version and the path, as the check prints them. */
  readonly file: string;
  /** A part of the test's full title. */
  readonly title: string;
  /**
   * A part of the error, so that another failure of the same test is not accepted. `null` omits a test that fails only
   * sometimes, or only at its timeout.
   */
  readonly error: string | null;
}

/** Removes the expected failures from a result, and adds a failure for each one that did not occur. */
export function applyDifferences(result: FileResult, differences: readonly Difference[]): FileResult {
  const expected = listedIn(result.file, differences).filter(({ error }) => error !== null);
  const unexpected = result.failed.filter((outcome) => !expected.some((test) => matches(test, outcome)));
  const outdated = expected
    .filter((test) => !result.failed.some((outcome) => matches(test, outcome)))
    .map(({ title, error }) => ({ title, detail: `no longer fails with "${error}": update accepted-differences.ts` }));
  return { ...result, failed: [...unexpected, ...outdated] };
}

export function omittedTitles(file: string, differences: readonly Difference[]): string[] {
  return listedIn(file, differences)
    .filter(({ error }) => error === null)
    .map(({ title }) => title);
}

function listedIn(file: string, differences: readonly Difference[]): ExpectedFailure[] {
  return differences.flatMap(({ tests }) => tests).filter((test) => test.file === file);
}

function matches({ title, error }: ExpectedFailure, outcome: Outcome): boolean {
  return outcome.title.includes(title) && error !== null && stripVTControlCharacters(outcome.detail).includes(error);
}
