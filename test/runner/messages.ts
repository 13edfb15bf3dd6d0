/** What the test runner and its child processes send each other. */

export interface FileRequest {
  /** The path of the source, relative to the project. */
  readonly file: string;
  /** A regular expression that selects tests by their full title. */
  readonly grep: string | undefined;
}

/** A test that did not pass. */
export interface Outcome {
  readonly title: string;
  /** The error, or the reason for skipping it. */
  readonly detail: string;
}

export interface FileResult {
  readonly file: string;
  readonly passed: number;
  readonly failed: readonly Outcome[];
  readonly skipped: readonly Outcome[];
  readonly wallMs: number;
  /** On Linux, this includes child processes. */
  readonly cpuMs: number;
}

/** The result of a file that failed outside its tests. */
export function fileFailure(file: string, detail: string): FileResult {
  return { file, passed: 0, failed: [{ title: 'outside the tests', detail }], skipped: [], wallMs: 0, cpuMs: 0 };
}
