import { uploadTraitsOf } from './describe.js';
import type { Call, History } from './history.js';
import { INVARIANTS } from './invariants.js';
import { accidentsBehindGateway } from './secrets.js';

/** Counts the calls of a run by their traits, and by the invariants that cover them. */
export function countCalls({ calls }: History): Record<string, number> {
  const counts: Record<string, number> = {};
  for (const call of calls) {
    const invariants = INVARIANTS.filter(({ covers }) => covers(call)).map(({ name }) => `checked for "${name}"`);
    for (const trait of [...invariants, ...traitsOfCall(call)]) counts[trait] = (counts[trait] ?? 0) + 1;
  }
  return counts;
}

/** What a call has exercised. Its kind and options count only if it has reached its handler. */
function traitsOfCall(call: Call): string[] {
  const { script, caller, error, runs } = call;
  const { method } = script;
  if (runs.length === 0)
    return error?.reason === 'FORBIDDEN' || error?.reason === 'INPUT_INVALID' ? [error.reason] : [];
  return [
    method.kind,
    ...uploadTraitsOf(method),
    ...(call.openedInputs.length > 1 ? ['reopened'] : []),
    method.isIdempotent ? 'idempotent' : 'not idempotent',
    ...(method.concurrency === undefined ? [] : ['queued']),
    ...(script.waitsForReady && !call.isThroughGateway ? ['waitForReady'] : []),
    ...(call.isThroughGateway ? ['gateway'] : []),
    call.parent === undefined ? `tenant ${caller.id}` : `nested ${depthOf(call)} deep`,
    script.ending,
    ...accidentsBehindGateway(call).map((accident) => `${accident} behind the gateway`),
    ...(runs.some(({ outcome }) => outcome === 'passed on') ? ['passes on'] : []),
  ];
}

function depthOf({ parent }: Call): number {
  return parent === undefined ? 0 : 1 + depthOf(parent.call);
}
