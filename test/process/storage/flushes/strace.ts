/** Records the system calls with which a process changes files. */
import { spawnSync } from 'node:child_process';
import { skip } from '../../../support/skip.js';

/** Skips the test where `strace` is neither on PATH nor named by the variable STRACE. */
export function requireStrace(test: Mocha.Context): void {
  if (spawnSync(STRACE, ['--version']).error !== undefined) skip(test, 'strace is missing: export $(.ci/tool strace)');
}

/**
 * A command prefix that writes the trace to `file`. The traced process remains the caller's child, so it receives signals.
 *
 * @param injections values for strace's `--inject`
 */
export function straceTo(file: string, injections = slowDisk(10)): string[] {
  return [
    ...[STRACE, '-D', '-f', '--seccomp-bpf', '-qq', '-xx', '-s', '16777216', '-o', file],
    // Operations that libuv submits to io_uring are not system calls.
    ...['-E', 'UV_USE_IO_URING=0'],
    ...['-e', 'signal=none', '-e', `trace=${TRACED}`],
    ...injections.map((injection) => `--inject=${injection}`),
  ];
}

/**
 * Injections that delay positioned writes and fsyncs, so that code which does not wait for one overtakes it. An fsync takes
 * longer, so that it also outlasts the next write.
 */
export function slowDisk(writeMs: number): string[] {
  return [`pwrite64:delay_enter=${writeMs}ms`, `fsync,fdatasync:delay_enter=${3 * writeMs}ms`];
}

export interface SystemCall {
  readonly name: string;
  /** The arguments as strace prints them. */
  readonly args: readonly string[];
  /** The arguments that are paths or data, decoded. */
  readonly strings: readonly Buffer[];
  /** Negative for a call that has failed or has not returned. */
  result: number;
}

export interface TraceEvent {
  readonly phase: 'start' | 'end';
  readonly call: SystemCall;
}

/**
 * The starts and ends of the calls of all threads. A thread is stopped until strace has printed its event, so an event always
 * follows those that caused it.
 */
export function parseTrace(text: string): TraceEvent[] {
  const events: TraceEvent[] = [];
  const running = new Map<string, SystemCall>();
  for (const line of text.split('\n')) {
    const [, thread = '', name, args = ''] = /^(\d+) +(?:(\w+)\(([^)<]*)|<\.\.\. )/.exec(line) ?? [];
    if (name !== undefined) {
      const strings = args.split('"').filter((_, at) => at % 2 === 1);
      const call = { name, args: args.trim().split(', '), strings: strings.map(fromHex), result: -1 };
      running.set(thread, call);
      events.push({ phase: 'start', call });
    }
    const call = running.get(thread);
    const result = /\) += (-?\d+)/.exec(line)?.[1];
    if (call === undefined || result === undefined) continue;
    call.result = Number(result);
    events.push({ phase: 'end', call });
  }
  return events;
}

function fromHex(text: string): Buffer {
  return Buffer.from(text.replaceAll('\\x', ''), 'hex');
}

const STRACE = process.env.STRACE ?? 'strace';
/** The calls with a question mark do not exist on every architecture. */
const TRACED =
  'openat,close,write,writev,pwrite64,ftruncate,fsync,fdatasync,?rename,?renameat,renameat2,?link,linkat,?unlink,unlinkat,?mkdir,mkdirat';
