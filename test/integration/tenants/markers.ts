export const TENANTS = ['ann', 'bob'] as const;

export type Tenant = (typeof TENANTS)[number];

/**
 * Where a secret comes from. A tenant sends its `input` and its `token`, and handlers look up its `account`. No handler
 * returns a `column` of its row, so not even the tenant may get that.
 */
type Origin = 'input' | 'token' | 'account' | 'column';

export function marker(owner: string, origin: Origin): string {
  return `${owner}-secret-${origin}`;
}

/** The text of a health check's exception, which is for the operator and the log. */
export const DATABASE_URL = 'postgres://admin:database-secret@db';

/** The tenants' markers anywhere in a value, including its bytes and the hidden properties of errors. */
export function markersIn(value: unknown): string[] {
  return [...new Set(textOf(value).match(/(?:ann|bob)-secret-(?:input|token|account|column)/g))];
}

export function textOf(value: unknown, seen = new Set<unknown>()): string {
  if (typeof value !== 'object' || value === null) return String(value);
  if (value instanceof Uint8Array) return Buffer.from(value).toString('latin1');
  if (seen.has(value)) return '';
  seen.add(value);
  const parts = Object.getOwnPropertyNames(value).flatMap((name) => [name, Reflect.get(value, name)]);
  return parts.map((part) => textOf(part, seen)).join(' ');
}
