import { FlotillaError, LIMITS } from '../base/index.js';
import type { MethodRef } from './caller.js';
import { INTERNAL_PREFIX, methodName, SERVICE_NAME } from './service.js';

/**
 * Returns a method's `earlierNames` as `service.method`. They are checked here and not in `defineService`, so that browsers and
 * plain clients do not load this code.
 *
 * @throws FlotillaError `SERVICE_INVALID`
 */
export function earlierNamesOf({ name, definition: { earlierNames = [] } }: MethodRef): string[] {
  const invalid = (problem: string): FlotillaError =>
    new FlotillaError('SERVICE_INVALID', `earlierNames of ${name} ${problem}`);
  if (!Array.isArray(earlierNames) || earlierNames.some((each) => typeof each !== 'string')) {
    throw invalid("must be a list of names, such as ['method', 'service.method']");
  }
  const service = name.slice(0, name.lastIndexOf('.'));
  const fullNames: string[] = [];
  for (const given of earlierNames) {
    const fullName: string = given.includes('.') ? given : methodName(service, given);
    if (!SERVICE_NAME.test(fullName) || fullName.length > LIMITS.methodNameBytesMax) {
      throw invalid(`has ${JSON.stringify(given)}, which is not the name of a method`);
    }
    if (fullName.startsWith(INTERNAL_PREFIX)) throw invalid(`has ${fullName}, which is reserved`);
    if (fullName === name || fullNames.includes(fullName)) throw invalid(`repeats the name ${fullName}`);
    fullNames.push(fullName);
  }
  return fullNames;
}
