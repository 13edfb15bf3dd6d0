/**
 * Makes untrusted text safe to show on one line of a terminal, log or page. Control characters, line separators and the
 * characters that change the writing direction become JSON escapes such as `\n` and `\u202e`, so a single line of JSON
 * still parses to the same value. Escaping twice changes nothing.
 */
export function escapeText(text: string): string {
  return text.replace(
    UNSAFE,
    (char) => SHORT_ESCAPES[char] ?? `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
}

/** Like {@link escapeText}, but keeps line feeds and tabs. */
export function escapeLines(text: string): string {
  return text.replace(/[^\n\t]+/g, escapeText);
}

const UNSAFE = /[\p{Cc}\p{Bidi_Control}\p{Zl}\p{Zp}]/gu;
const SHORT_ESCAPES: Readonly<Record<string, string>> = { '\n': '\\n', '\r': '\\r', '\t': '\\t' };
