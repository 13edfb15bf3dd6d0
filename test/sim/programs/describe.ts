/** Programs and calls as text, for the report of a failure. */
import type { Call } from './history.js';
import { fullName, hasInvalidInput, isActor, isUpload, type MethodPlan, type Program, type Script } from './program.js';

export function describeProgram({ services, workers, denied, scripts }: Program): string {
  return [
    'methods:',
    ...services.flatMap(({ methods }) => methods.map((each) => `  ${fullName(each)}: ${traitsOf(each).join(', ')}`)),
    'workers:',
    ...workers.map((names, at) => `  w${at + 1}: ${names.join(', ')}`),
    'denied:',
    ...Object.entries(denied).map(([caller, methods]) => `  ${caller}: ${methods.join(', ') || 'nothing'}`),
    'calls, with their nested calls below them:',
    ...scripts.flatMap((script) => scriptLines(script, '  ')),
  ].join('\n');
}

/** What happened to a call, its handlers and their nested calls. */
export function describeCall(call: Call, indent = '  '): string {
  const { id, caller, script, isThroughGateway, startedMs, runs } = call;
  const method = `${fullName(script.method)} (${traitsOf(script.method).join(', ')})`;
  const from = `${caller.id}${isThroughGateway ? ' through the gateway' : ''}`;
  return [
    `${indent}call ${id} of ${method} from ${from} at ${Math.round(startedMs)} ms: ${describeResult(call)}`,
    ...runs.flatMap(({ worker, startedMs: atMs, outcome, nested }) => [
      `${indent}  handler on ${worker.id} at ${Math.round(atMs)} ms: ${outcome}`,
      ...nested.map((each) => describeCall(each, `${indent}    `)),
    ]),
  ].join('\n');
}

function traitsOf(method: MethodPlan): string[] {
  const { kind, isIdempotent, hasSchema, concurrency, failsTogether } = method;
  return present([
    kind,
    isIdempotent && 'idempotent',
    hasSchema && 'schema',
    concurrency !== undefined && `concurrency ${concurrency}`,
    failsTogether && 'fails together',
    ...uploadTraitsOf(method),
  ]);
}

export function uploadTraitsOf({ hasRequest, isBuffered, isReopenable }: MethodPlan): string[] {
  return present([hasRequest && 'request', isBuffered && 'buffered', isReopenable && 'reopenable']);
}

function describeResult({ endedMs, error }: Call): string {
  if (endedMs === undefined) return 'no result';
  const at = `at ${Math.round(endedMs)} ms`;
  if (error === undefined) return `succeeded ${at}`;
  return `${error.reason} ${at}, maybeExecuted ${error.maybeExecuted}, "${error.message}"`;
}

function scriptLines(script: Script, indent: string): string[] {
  const { method, key, inputs, nested, ending } = script;
  const mayAskForRetry = ending === 'fails' || ending === 'rejects' || ending === 'rejectsOnce';
  const caller = present([
    isActor(method) && `key ${key}`,
    isUpload(method) && `${inputs.length} messages`,
    hasInvalidInput(script) && 'invalid input',
    script.waitsForReady && 'waitForReady',
    script.prefersGateway && 'gateway',
  ]);
  const handler = present([
    `works ${script.workMs} ms`,
    script.writes && 'writes',
    nested.length > 0 && (script.catches ? 'catches errors' : 'passes errors on'),
    mayAskForRetry && script.isRetryable ? `${ending} (retryable)` : ending,
  ]);
  return [
    `${indent}${fullName(method)}(${caller.join(', ')}): ${handler.join(', ')}`,
    ...nested.flatMap((each) => scriptLines(each, `${indent}  `)),
  ];
}

function present(words: readonly (string | false)[]): string[] {
  return words.filter((word) => word !== false);
}
