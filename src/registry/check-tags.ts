import { FlotillaError, isRecord, LIMITS, typeOf } from '../base/index.js';
import { readWeight, WEIGHT_MAX, WEIGHT_MIN, WEIGHT_TAG } from './worker-record.js';

/** Rejects at startup what a director would reject or drop. @throws FlotillaError `OPTION_INVALID` */
export function checkWorkerTags(tags: Readonly<Record<string, string>>): void {
  const invalid = (what: string): FlotillaError => new FlotillaError('OPTION_INVALID', what);
  if (!isRecord(tags) || typeOf(tags) === 'Map') throw invalid("option tags is not an object such as { zone: 'a' }");
  const entries = Object.entries(tags);
  if (entries.length > LIMITS.workerTagsMax)
    throw invalid(`there are ${entries.length} tags; at most ${LIMITS.workerTagsMax} are allowed`);
  for (const [name, value] of entries) {
    if (name === '' || name.length > LIMITS.tagNameCharsMax) {
      throw invalid(`the name of a tag has ${name.length} characters; allowed: 1..${LIMITS.tagNameCharsMax}`);
    }
    if (typeof value !== 'string') throw invalid(`tag ${name} is of type ${typeof value}; allowed: a string`);
    if (value.length > LIMITS.tagValueCharsMax) {
      throw invalid(`tag ${name} has ${value.length} characters; at most ${LIMITS.tagValueCharsMax} are allowed`);
    }
  }
  checkWeight(tags);
}

function checkWeight(tags: Readonly<Record<string, string>>): void {
  const text = Object.hasOwn(tags, WEIGHT_TAG) ? tags[WEIGHT_TAG] : undefined;
  if (text === undefined || readWeight(text) !== undefined) return;
  const allowed = `a number from ${WEIGHT_MIN} to ${WEIGHT_MAX}`;
  throw new FlotillaError('OPTION_INVALID', `tag weight is ${JSON.stringify(text)}; allowed: ${allowed}`);
}

/** Describes the tags that are valid, but will not have the effect that their author most likely wants. */
export function tagWarnings(tags: Readonly<Record<string, string>>): string[] {
  return Object.entries(tags).flatMap(([key, value]) => {
    const tag = `tag ${JSON.stringify(key)}`;
    const meant = key.trim().toLowerCase();
    if (key !== meant && [WEIGHT_TAG, 'zone'].includes(meant))
      return `${tag} has no effect on balancing; did you mean ${meant}?`;
    if (['__proto__', 'constructor', 'prototype'].includes(key))
      return `directors drop the ${tag}; choose another name`;
    if (!/^[\w./:@+*-]+$/.test(key)) return `no filter can name the ${tag}; use letters, digits and . _ - / : @ + *`;
    if (value !== value.trim()) return `the value of ${tag} starts or ends with a space, which filters do not ignore`;
    return /,\s*[\w./-]+=/.test(value) ? `the value of ${tag} looks like several tags; give each its own key` : [];
  });
}
