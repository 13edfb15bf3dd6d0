import { LIMITS, operationError, parseRangePermission } from '../base/index.js';
import { type AccessRule, ADMINISTER } from './rules.js';

/** @throws RpcError `INPUT_INVALID` */
export function checkRule({ who, rights }: AccessRule): void {
  if (!(WHO.test(who) || ETCD_WHO.test(who)) || /O=\s|\s$|,\s*(?:client|worker):/.test(who)) {
    const example = '`client:web`, `client:web-*`, `client:O=shop` or `worker:*`';
    throw operationError(
      'INPUT_INVALID',
      `${JSON.stringify(who)} names no certificates; write something like ${example}`,
    );
  }
  if (rights.length > LIMITS.ruleRightsMax) {
    throw operationError(
      'INPUT_INVALID',
      `${rights.length} permissions for ${who}; at most ${LIMITS.ruleRightsMax} are allowed`,
    );
  }
  for (const permission of rights) {
    if (permission === '' || permission.length > LIMITS.rightCharsMax) {
      throw operationError(
        'INPUT_INVALID',
        `a permission has 1 to ${LIMITS.rightCharsMax} characters, not ${permission.length}`,
      );
    }
    if (WITH_TARGET.includes(permission)) {
      throw operationError(
        'INPUT_INVALID',
        `the permission "${permission}" allows nothing without a target; write it like "${permission}:*"`,
      );
    }
    checkSpelling(permission);
  }
}

/**
 * Any string is a valid custom permission, so a misspelled built-in one would be stored and allow nothing. @throws RpcError
 * `INPUT_INVALID`
 */
export function checkSpelling(permission: string): void {
  if (/^(?:read|write|watch)-range:/.test(permission)) {
    const range = parseRangePermission(permission);
    if (range !== undefined && (range.to === undefined || range.from < range.to)) return;
    const form = 'write FROM..TO with FROM before TO, and bytes other than letters, digits and /_-: as in %2E';
    throw operationError('INPUT_INVALID', `the permission ${JSON.stringify(permission)} would match nothing; ${form}`);
  }
  const meant = permission.split(
    /(?:\s*[,;]\s*|\s+)(?=(?:read|write|watch|call)\s*:|administer\s*(?:,|$))|(?<=^administer)\s*,\s*/i,
  );
  const corrected = meant.filter((part) => part.trim() !== '').flatMap(suggestSpellings);
  if (corrected.length === 1 && corrected[0] === permission) return;
  const advice = corrected.map((each) => JSON.stringify(each)).join(' ') || 'none';
  const apart = corrected.length > 1 ? ', each as a separate permission' : '';
  throw operationError(
    'INPUT_INVALID',
    `the permission ${JSON.stringify(permission)} would match nothing; did you mean ${advice}${apart}?`,
  );
}

function suggestSpellings(permission: string): string[] {
  const text = permission.trim();
  const [, verb, list = ''] = /^(read|write|watch|call)\s*(?:[:=]\s*(.*))?$/is.exec(text) ?? [];
  if (verb === undefined) return [text.toLowerCase() === ADMINISTER ? ADMINISTER : text];
  const kind = verb.toLowerCase();
  // A comma at the end of a list must not become the advice to allow everything.
  const target = list.replace(kind === 'call' ? /[\s,]+$/ : /(?<=\*)[\s,]+$/, '');
  // A key may contain a comma; a method has a service and a dot.
  if (kind !== 'call') return target.split(/(?<=\*)\s*,\s*/).map((key) => `${kind}:${key || '*'}`);
  return target
    .split(/\s*,\s*/)
    .map((method) => `call:${/[.*]/.test(method) || method === '' ? method || '*' : `${method}.*`}`);
}

const WHO = /^(?:client|worker):(?:[A-Za-z0-9][A-Za-z0-9._-]{0,63}\*?|\*|O=[^\p{Cc}*]{1,64})$/u;
const ETCD_WHO = /^client:etcd:(?:[^\s\p{Cc}*,]{1,1536}\*?|\*)$/u;
/** Permissions that need a target, as in `read:KEY`. */
const WITH_TARGET = ['read', 'write', 'watch', 'call'];
