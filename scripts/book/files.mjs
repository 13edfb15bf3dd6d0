import { includeCode } from './include-code.mjs';
import { closeCodesTable, errorsPage, fillIn, importsTable, limitsPage, modulesTable, optionsPage } from './pages.mjs';
import { retryTable } from './retry-table.mjs';

/** Maps the path of each fully or partly generated file to its expected text. */
export function generatedFiles({ base, config, units, retryRules, read }) {
  return {
    ...chaptersWithCode(read),
    'book/src/reference/errors.md': errorsPage(base),
    'book/src/reference/limits.md': limitsPage(base.LIMITS, read('src/base/limits.ts')),
    'book/src/reference/options.md': optionsPage(config),
    'book/src/reference/retries.md': fillIn(
      read('book/src/reference/retries.md'),
      'retry-table',
      retryTable(retryRules),
    ),
    'book/src/reference/wire-protocol.md': fillIn(
      read('book/src/reference/wire-protocol.md'),
      'close-codes',
      closeCodesTable(base.CLOSE_CODES, read('src/base/errors/close-codes.ts')),
    ),
    'book/src/internals/layers.md': fillIn(read('book/src/internals/layers.md'), 'imports-table', importsTable(units)),
    'CONTRIBUTING.md': fillIn(read('CONTRIBUTING.md'), 'modules-table', modulesTable(units)),
  };
}

/** The chapters that show code from the examples. */
function chaptersWithCode(read) {
  const chapters = [...read('book/src/SUMMARY.md').matchAll(/\]\(([^)]+\.md)\)/g)].map(
    ([, path]) => `book/src/${path}`,
  );
  const pages = chapters.map((path) => [path, read(path)]).filter(([, page]) => page.includes('<!-- code '));
  return Object.fromEntries(pages.map(([path, page]) => [path, includeCode(page, path, read)]));
}
