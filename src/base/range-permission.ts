/** The kind of access that a permission grants to metadata keys. */
export type KeyAccess = 'read' | 'write' | 'watch';

/** The keys from `from` (inclusive) to `to` (exclusive); `undefined` for no end. Keys have one character per byte. */
export interface KeyInterval {
  readonly from: string;
  readonly to: string | undefined;
}

/**
 * The permission for exactly the keys of a range: `read-range:a..c`, or `read-range:a..` without an end. Bytes other than letters,
 * digits and `/_-:` are written as `%2E`. So it never ends in `*`, and cannot be taken for a prefix.
 */
export function rangePermission(kind: KeyAccess, { from, to }: KeyInterval): string {
  // An empty end would be read as no end. Both forms of the range have no keys.
  return `${kind}-range:${escaped(from)}..${escaped(to === '' ? '\0' : (to ?? ''))}`;
}

/** Reads what {@link rangePermission} returns. Returns `undefined` for any other text. */
export function parseRangePermission(text: string): (KeyInterval & { readonly kind: KeyAccess }) | undefined {
  const [, kind, from = '', to = ''] = RANGE.exec(text) ?? [];
  if (kind === undefined || /%(?![0-9A-F]{2})/i.test(text)) return undefined;
  return { kind: kind as KeyAccess, from: unescaped(from), to: to === '' ? undefined : unescaped(to) };
}

function escaped(key: string): string {
  return key.replace(/[^\w/:-]/g, (byte) => `%${byte.charCodeAt(0).toString(16).toUpperCase().padStart(2, '0')}`);
}

function unescaped(text: string): string {
  return text.replace(/%(..)/g, (_, code: string) => String.fromCharCode(Number.parseInt(code, 16)));
}

const RANGE = /^(read|write|watch)-range:([\w/:%-]*)\.\.([\w/:%-]*)$/;
