/**
 * Adds the stored form of each permission that names locks or elections, whose names are percent-encoded in their keys.
 * `flotilla/locks/orders/1/*` then covers the lock `orders/1` and the locks whose names begin with `orders/1/`.
 */
export function withEncodedNames(permissions: readonly string[]): readonly string[] {
  return cache.getOrInsertComputed(permissions, () => [
    ...new Set([...permissions, ...permissions.flatMap(encodedForms)]),
  ]);
}

function encodedForms(permission: string): string[] {
  const [, head, name = ''] = NAMED.exec(permission) ?? [];
  // A name that is already encoded must not also cover the lock with that literal name.
  if (head === undefined || /%[0-9A-F]{2}/.test(name)) return [];
  const itself = name.endsWith('/') ? [`${head}${encodeURIComponent(name.slice(0, -1))}/*`] : [];
  return [`${head}${encodeURIComponent(name)}*`, ...itself];
}

/** `encodeURIComponent` throws for a lone surrogate. */
const NAMED = /^((?:read|write|watch):flotilla\/(?:locks|elections)\/)(\P{Cs}+)\*$/u;
const cache = new WeakMap<readonly string[], readonly string[]>();
