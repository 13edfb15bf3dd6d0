/** Under `flotilla up --inspect`, each worker and runner process opens an inspector, and reports it on standard output. */
import { isMainThread } from 'node:worker_threads';

export interface InspectorLine {
  /** A port of 127.0.0.1. */
  readonly port: number;
  /** The URL of a runner's module; `undefined` for the worker itself. */
  readonly module: string | undefined;
}

/** Opens the inspector of this process, and makes its runner processes do the same. */
export function inspectWorker(): void {
  process.env[INSPECT_VARIABLE] = String(process.pid);
  openInspector('');
}

/** Opens an inspector if the worker has asked for it. Debuggers reach a thread through the inspector of its process. */
export function inspectRunner(module: string): void {
  if (isMainThread && process.env[INSPECT_VARIABLE] === String(process.ppid)) openInspector(module);
}

/** Returns `undefined` for any other line. */
export function parseInspectorLine(line: string): InspectorLine | undefined {
  // The application may have left a line unfinished.
  const [, port, module] = /flotilla: inspector port=(\d{1,5}) module=(file:.+)?$/.exec(line) ?? [];
  return port === undefined || Number(port) > 65_535 ? undefined : { port: Number(port), module };
}

function openInspector(module: string): void {
  const inspector = process.getBuiltinModule('node:inspector');
  // An editor's debug terminal opens one in every process.
  if (inspector.url() === undefined) inspector.open(0, '127.0.0.1');
  // After a crash, Node.js would wait for the debugger to disconnect, and the process would not be replaced.
  process.on('exit', () => inspector.close());
  const { port } = new URL(String(inspector.url()));
  process.stdout.write(`flotilla: inspector port=${port} module=${module}\n`);
}

const INSPECT_VARIABLE = 'FLOTILLA_RUNNER_INSPECT';
