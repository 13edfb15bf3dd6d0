/**
 * Bundles the dashboard's page and the report of a load test with their libraries into `dist/src/dashboard/page`, where
 * directors and the command read them.
 */
import { copyFileSync, mkdirSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { build } from 'esbuild';
import { noticesOf } from './package/notices.mjs';

const root = join(import.meta.dirname, '..');
const source = join(root, 'src/dashboard/page');
const target = join(root, 'dist/src/dashboard/page');

mkdirSync(target, { recursive: true });
for (const name of ['index.html', 'icon.svg']) copyFileSync(join(source, name), join(target, name));
const { outputFiles, metafile } = await build({
  absWorkingDir: root,
  entryPoints: [
    { in: join(source, 'main.tsx'), out: 'page' },
    { in: join(source, 'page.css'), out: 'page' },
    { in: join(source, 'report.tsx'), out: 'report' },
  ],
  outdir: target,
  bundle: true,
  minify: true,
  format: 'esm',
  target: ['es2022'],
  legalComments: 'eof',
  logLevel: 'warning',
  metafile: true,
  write: false,
});
// Browsers receive copies of the libraries, so each file ends with the licences of those that it contains.
for (const [output, { inputs }] of Object.entries(metafile.outputs)) {
  const { path, text } = outputFiles.find((file) => file.path === resolve(root, output));
  const notices = noticesOf(Object.keys(inputs).map((input) => resolve(root, input)));
  writeFileSync(path, notices === '' ? text : `${text}/*!\n${notices.replaceAll('*/', '* /')}\n*/\n`);
}
