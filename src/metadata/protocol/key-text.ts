/**
 * Converts between text and keys. Keys are bytes. In the code a key is a string with one character per byte, because
 * such strings are compared, hashed and shared cheaply, and `<` compares them in byte order. Text is encoded
 * as UTF-8, so ASCII text and its key are the same string.
 */
export function keyOfText(text: string): string {
  return isAscii(text) ? text : Buffer.from(text, 'utf8').toString('latin1');
}

/** The text of a key. Bytes that are not UTF-8 become U+FFFD; see {@link isText}. */
export function textOfKey(key: string): string {
  return isAscii(key) ? key : Buffer.from(key, 'latin1').toString('utf8');
}

/** Whether the key is valid UTF-8, so that its text identifies it uniquely. */
export function isText(key: string): boolean {
  return isAscii(key) || keyOfText(textOfKey(key)) === key;
}

function isAscii(text: string): boolean {
  for (let at = 0; at < text.length; at += 1) if (text.charCodeAt(at) >= 0x80) return false;
  return true;
}
