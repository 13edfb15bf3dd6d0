/**
 * Tells a process that has run out of heap from one that has aborted for another reason. Both end with SIGABRT and run no more
 * JavaScript, and their stderr is the worker's own. But Node.js can first write a diagnostic report, which names the event.
 */
import { randomUUID } from 'node:crypto';
import { closeSync, openSync, readSync, unlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/** The worker's side: a file without a name, because a report contains the environment and must not be left behind. */
export class FatalReport {
  readonly fd: number;

  private constructor(fd: number) {
    this.fd = fd;
  }

  /** `undefined` on Windows, and without a writable temporary directory. */
  static open(): FatalReport | undefined {
    if (process.platform === 'win32') return undefined;
    const path = join(tmpdir(), `flotilla-report-${randomUUID()}`);
    let report: FatalReport | undefined;
    try {
      report = new FatalReport(openSync(path, 'wx+', 0o600));
      unlinkSync(path);
      return report;
    } catch {
      report?.close();
      return undefined;
    }
  }

  showsHeapLimit(): boolean {
    const head = Buffer.alloc(HEAD_BYTES);
    try {
      readSync(this.fd, head, 0, head.length, 0);
    } catch {
      return false;
    }
    return head.includes('JavaScript heap out of memory');
  }

  close(): void {
    closeSync(this.fd);
  }
}

/** The runner's side. A process has only one set of report settings, so an application that uses them takes precedence. */
export function reportFatalErrorsTo(path: string): void {
  const { report } = process;
  if (SETTINGS.some((name) => report[name])) return;
  const members: PropertyDescriptorMap = Object.getOwnPropertyDescriptors(report);
  // The settings as the application sees them.
  const visible = { filename: '', reportOnFatalError: false, excludeNetwork: Reflect.get(report, 'excludeNetwork') };
  // Without `excludeNetwork`, a dying process would wait for a reverse DNS lookup of each socket.
  Object.assign(report, { filename: path, reportOnFatalError: true, excludeNetwork: true });

  let isRestored = false;
  const restore = (): void => {
    if (isRestored) return;
    isRestored = true;
    Object.assign(Object.defineProperties(report, members), visible);
  };
  for (const name of SETTINGS) {
    Object.defineProperty(report, name, {
      get: () => (name === 'directory' || name === 'filename' ? '' : false),
      set(value: unknown): void {
        restore();
        Reflect.set(report, name, value);
      },
    });
  }
  // Libraries such as sharp use these two to detect the C library, which is no reason to give up the report.
  Object.defineProperty(report, 'excludeNetwork', {
    get: () => visible.excludeNetwork,
    set(value: unknown): void {
      visible.excludeNetwork = value;
    },
  });
  const { getReport, writeReport } = report;
  report.getReport = (error?: Error): object => {
    if (isRestored) return getReport.call(report, error);
    const setExcludeNetwork = members.excludeNetwork?.set;
    setExcludeNetwork?.call(report, visible.excludeNetwork);
    try {
      return getReport.call(report, error);
    } finally {
      setExcludeNetwork?.call(report, true);
    }
  };
  report.writeReport = (...args: unknown[]): string => {
    restore();
    return Reflect.apply(writeReport, report, args);
  };
}

const SETTINGS = [
  'directory',
  'filename',
  'reportOnFatalError',
  'reportOnSignal',
  'reportOnUncaughtException',
] as const;
/** The event is the second field of a report. */
const HEAD_BYTES = 160;
