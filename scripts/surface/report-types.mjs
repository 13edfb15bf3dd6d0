// Writes the public types of a build as one file, with API Extractor. Its report leaves out comments and private members, and
// is sorted by name, so it only changes when a type does.
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Extractor, ExtractorConfig } from '@microsoft/api-extractor';
import { COMPILER_OPTIONS } from './compare-types.mjs';

/**
 * Returns the report, which is a declaration file with one namespace for each entry point.
 *
 * @param entries paths below `dist` without extension, by the name of the entry point
 * @param folder an empty folder, directly in `dist`
 */
export function reportTypes(entries, folder) {
  const entry = join(folder, 'entries.d.ts');
  const imports = Object.entries(entries).map(([name, path]) => `import * as ${name} from '../${path}.js';\n`);
  writeFileSync(entry, `${imports.join('')}export { ${Object.keys(entries).join(', ')} };\n`);
  const config = ExtractorConfig.prepare({
    configObjectFullPath: undefined,
    packageJsonFullPath: join(folder, '../../package.json'),
    configObject: {
      projectFolder: folder,
      mainEntryPointFilePath: entry,
      newlineKind: 'lf',
      compiler: { overrideTsconfig: { compilerOptions: COMPILER_OPTIONS, files: [entry] } },
      apiReport: {
        enabled: true,
        reportFileName: 'types',
        reportFolder: folder,
        reportTempFolder: join(folder, 'temp'),
        includeForgottenExports: true,
      },
      tsdocMetadata: { enabled: false },
      messages: { compilerMessageReporting: { default: { logLevel: 'error' } } },
    },
  });
  const errors = [];
  const messageCallback = (message) => {
    message.handled = true;
    if (message.logLevel === 'error') errors.push(message.formatMessageWithLocation(folder));
  };
  Extractor.invoke(config, { localBuild: true, messageCallback });
  if (errors.length > 0) throw new Error(`API Extractor failed:\n${errors.join('\n')}`);
  const [, code] = /```ts\n(.*)```/s.exec(readFileSync(join(folder, 'types.api.md'), 'utf8'));
  const declarations = code.replaceAll(/^ *\/\/ (?:@public|\(undocumented\)|\(No @package).*\n/gm, '').trim();
  return `${[declarations, ...augmentations(join(folder, '../src'))].join('\n\n')}\n`;
}

/** API Extractor omits what one module adds to an interface of another, such as `CallContext.client`. */
function augmentations(folder) {
  const files = readdirSync(folder, { recursive: true }).filter((file) => file.endsWith('.d.ts'));
  return files.sort().flatMap((file) => {
    const blocks = readFileSync(join(folder, file), 'utf8').matchAll(/^declare module '\..*\n([\s\S]*?)\n}/gm);
    return [...blocks].map(([, body]) => body.replaceAll(/^ *\/\*\*[\s\S]*?\*\/\n/gm, '').replaceAll(/^ {4}/gm, ''));
  });
}
