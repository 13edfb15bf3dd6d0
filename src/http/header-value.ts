/**
 * Returns a handler's header in a form that HTTP can carry. A value with control characters or characters outside Latin-1 is
 * percent-encoded as UTF-8, which is what URLs and cookies use. A file name also gets the `filename*` of RFC 6266.
 */
export function headerValue(name: string, given: string): string {
  const value = name === 'content-disposition' ? withExtendedFileName(given) : given;
  return /^[\t\x20-\x7e\x80-\xff]*$/.test(value) ? value : value.replace(NOT_ASCII, percentEncoded);
}

function withExtendedFileName(value: string): string {
  if (/;\s*filename\*\s*=/i.test(value)) return value;
  return value.replace(FILE_NAME, (parameter, quoted: string | undefined, bare: string) => {
    const name = quoted?.replace(/\\(.)/gs, '$1') ?? bare.trim();
    const fallback = name.replace(NOT_ASCII, '_');
    if (fallback === name) return parameter;
    return `; filename=${JSON.stringify(fallback)}; filename*=UTF-8''${name.replace(/[^\w.-]+/g, percentEncoded)}`;
  });
}

function percentEncoded(text: string): string {
  return Buffer.from(text).toString('hex').toUpperCase().replace(/../g, '%$&');
}

const NOT_ASCII = /[^\x20-\x7e]/gu;
const FILE_NAME = /;\s*filename\s*=\s*(?:"((?:[^"\\]|\\.)*)"|([^;]*))/is;
