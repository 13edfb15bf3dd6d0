import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

/** Reads the code in the user docs of a checkout: the README, the book without its internals, and the examples. */
export function readDocs(root) {
  const pages = filesIn(join(root, 'book/src')).filter((file) => !/[\\/]internals[\\/]/.test(file));
  const files = [join(root, 'README.md'), ...pages.filter(isMarkdown), ...filesIn(join(root, 'examples'))];
  const code = files.map(codeIn).join('\n');
  // `x_seconds_bucket` shows the histogram `x_seconds`.
  const words = [/\w+/g, /[\w-]+/g, /\w+(?=_(?:bucket|count|sum)\b)/g].flatMap((word) => code.match(word));
  const paths = [...new Set(code.match(/(?<=[\s`]|:\d+)\/\w[\w/]*/g))];
  const shown = new Set([...words, ...paths]);
  const metrics = code.match(/\bflotilla_[a-z_]*[a-z]\b/g).map((name) => name.replace(/_(?:bucket|count|sum)$/, ''));
  const metricPrefixes = code.match(/\bflotilla_\w+_\b/g) ?? [];
  return {
    shows: (name) => shown.has(name) || metricPrefixes.some((prefix) => name.startsWith(prefix)),
    /** Everything that may be an HTTP route. */
    paths,
    metrics: [...new Set(metrics)],
  };
}

function filesIn(folder) {
  const entries = readdirSync(folder, { recursive: true, withFileTypes: true });
  return entries.filter((entry) => entry.isFile()).map(({ parentPath, name }) => join(parentPath, name));
}

function codeIn(file) {
  const text = readFileSync(file, 'utf8');
  return isMarkdown(file) ? (text.match(/(`+).+?\1/gs) ?? []).join('\n') : text;
}

function isMarkdown(file) {
  return file.endsWith('.md');
}
