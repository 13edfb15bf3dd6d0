import { appendFileSync } from 'node:fs';
import { join } from 'node:path';
import { maySkip } from './allowed-skips.js';
import type { FileResult, Outcome } from './messages.js';

const SLOWEST_FILES = 20;
const EXCERPT_LINES = 12;

/** Prints the result of each test file as it arrives, and a summary at the end. */
export class Report {
  private readonly results = new Map<string, FileResult>();
  /** The first results of the files that were retried. */
  private readonly firstAttempts: FileResult[] = [];
  private readonly stepDir: string | undefined;

  /** `stepDir` is where `.ci/step` collects results. With it, a skip is a failure unless `allowed-skips.ts` lists it. */
  constructor(stepDir: string | undefined) {
    this.stepDir = stepDir;
  }

  add(received: FileResult): void {
    const result = this.stepDir === undefined ? received : failForbiddenSkips(received);
    const { file, passed, failed, skipped } = result;
    const earlier = this.results.get(file);
    if (earlier !== undefined) this.firstAttempts.push(earlier);
    this.results.set(file, result);
    if (passed + failed.length + skipped.length === 0) return;
    console.log(`${failed.length === 0 ? 'ok    ' : 'FAILED'} ${durationsOf(result)}  ${file} (${passed} passed)`);
    for (const { title, detail } of failed) console.log(`\n${indent(`${title}\n${indent(detail)}`)}\n`);
  }

  /** Returns whether the run has passed. */
  finish(): boolean {
    const results = [...this.results.values()];
    const passed = results.reduce((sum, result) => sum + result.passed, 0);
    const failed = results.flatMap((result) => excerpts(result.file, result.failed));
    const skipped = results.flatMap((result) => excerpts(result.file, result.skipped));
    const retried = this.firstAttempts
      .filter(({ file }) => this.results.get(file)!.failed.length === 0)
      .flatMap((result) => excerpts(result.file, result.failed));

    if (results.length > SLOWEST_FILES) {
      const slowest = results.sort((a, b) => b.cpuMs - a.cpuMs).slice(0, SLOWEST_FILES);
      const lines = slowest.map((result) => `${durationsOf(result)}  ${result.file}`);
      printList('The files with the most CPU time', lines);
    }
    printList('Skipped', skipped);
    printList('Passed only on a retry', retried);
    printList('Failed', failed);
    const isEmpty = passed + failed.length + skipped.length === 0;
    if (isEmpty) console.log('\nNo test was selected.');
    console.log(`\n${passed} passed, ${failed.length} failed, ${skipped.length} skipped`);

    this.record('totals', [`${passed} ${failed.length} ${skipped.length}`]);
    this.record('failures', failed);
    this.record('retries', retried);
    return failed.length === 0 && !isEmpty;
  }

  private record(name: string, entries: readonly string[]): void {
    if (this.stepDir === undefined) return;
    appendFileSync(join(this.stepDir, name), entries.map((entry) => `${entry}\n`).join(''));
  }
}

function failForbiddenSkips(result: FileResult): FileResult {
  const isAllowed = ({ title }: Outcome): boolean => maySkip(result.file, title);
  const forbidden = result.skipped
    .filter((test) => !isAllowed(test))
    .map(({ title, detail }) => ({
      title,
      detail: `skipped, which test/runner/allowed-skips.ts does not allow here: ${detail}`,
    }));
  return { ...result, failed: [...result.failed, ...forbidden], skipped: result.skipped.filter(isAllowed) };
}

function durationsOf({ wallMs, cpuMs }: FileResult): string {
  const seconds = (ms: number): string => `${(ms / 1_000).toFixed(1).padStart(5)} s`;
  return `${seconds(wallMs)}, CPU ${seconds(cpuMs)}`;
}

function excerpts(file: string, outcomes: readonly Outcome[]): string[] {
  return outcomes.map(
    ({ title, detail }) => `${file}: ${title}\n${indent(detail.split('\n', EXCERPT_LINES).join('\n'))}`,
  );
}

function printList(heading: string, entries: readonly string[]): void {
  if (entries.length > 0) console.log(`\n${heading}:\n${indent(entries.join('\n'))}`);
}

function indent(text: string): string {
  return text.replace(/^/gm, '    ');
}
