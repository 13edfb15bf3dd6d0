export const TENANTS = ['ann', 'bob'] as const;

export type Tenant = (typeof TENANTS)[number];

/**
 * Where a secret comes from. A tenant sends its `token`, its `input`, its fairness `key` and the `route` in its filter, and handlers
 * look up its `account`. No handler returns a `column` of its row, the `filter` or the `denial` of a nested call, or the `tag` of a
 * worker, so not even the tenant may get those.
 */
type Origin = 'token' | 'input' | 'key' | 'route' | 'account' | 'column' | 'filter' | 'denial' | 'tag';

/** What a tenant may receive of its own. */
export const RETURNED: readonly Origin[] = ['input', 'key', 'route', 'account'];
/** What a log may contain, because an operator needs it to find out why a nested call has failed. A `route` is a tag too. */
export const LOGGED: readonly Origin[] = ['filter', 'denial', 'tag', 'route'];

export function marker(owner: string, origin: Origin): string {
  return `${owner}-secret-${origin}`;
}

/** The tags of a worker that serves both tenants. The filter of a nested call differs from a `plan` only in its case. */
export const TAGS = Object.fromEntries(
  TENANTS.flatMap((name) => [
    [`${name}-route`, marker(name, 'route')],
    [`${name}-plan`, marker(name, 'filter').toUpperCase()],
    [`${name}-rack`, marker(name, 'tag')],
  ]),
);

/** The text of a health check's exception, which is for the operator and the log. */
export const DATABASE_URL = 'postgres://admin:database-secret@db';

/** The tenants' markers anywhere in a value, including its bytes and the hidden properties of errors. */
export function markersIn(value: unknown): string[] {
  return [
    ...new Set(textOf(value).match(/(?:ann|bob)-secret-(?:token|input|key|route|account|column|filter|denial|tag)/g)),
  ];
}

export function textOf(value: unknown, seen = new Set<unknown>()): string {
  if (typeof value !== 'object' || value === null) return String(value);
  if (value instanceof Uint8Array) return Buffer.from(value).toString('latin1');
  if (seen.has(value)) return '';
  seen.add(value);
  const parts = Object.getOwnPropertyNames(value).flatMap((name) => [name, Reflect.get(value, name)]);
  return parts.map((part) => textOf(part, seen)).join(' ');
}
