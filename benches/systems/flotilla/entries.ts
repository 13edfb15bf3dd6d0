import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { type BenchOptions, UsageError } from '../../harness/arguments.js';
import { packageEntry } from '../../harness/programs.js';
import type { Progress } from '../../harness/progress.js';

/** The URLs of `flotilla-rpc` and `flotilla-rpc/client` in one build. */
export interface Entries {
  readonly index: string;
  readonly client: string;
}

/** Users import the bundled package. A smoke run saves its build. */
export async function ownEntries({ smoke }: BenchOptions, progress: Pick<Progress, 'show'>): Promise<Entries> {
  if (smoke) {
    return {
      index: import.meta.resolve('../../../src/index.js'),
      client: import.meta.resolve('../../../src/entries/client.js'),
    };
  }
  progress.show('updating the package in lib');
  return { index: await packageEntry('index'), client: await packageEntry('client') };
}

/** The URL of another entry point of the build whose root export has the URL `index`. */
export function siblingEntry(index: string, name: keyof typeof UNBUNDLED): string {
  return new URL(index.endsWith('/lib/index.js') ? `${name}.js` : UNBUNDLED[name], index).href;
}

const UNBUNDLED = {
  flotilla: 'cli/main.js',
  http: 'http/index.js',
  schedule: 'schedule/index.js',
  tracing: 'tracing/index.js',
};

/** The package of the checkout that `--baseline` names. */
export function baselineEntries(dir: string): Entries {
  const entry = (name: string): string => {
    const file = resolve(dir, 'lib', `${name}.js`);
    if (existsSync(file)) return pathToFileURL(file).href;
    throw new UsageError(`--baseline ${JSON.stringify(dir)} has no lib/${name}.js; run "npm ci" there`);
  };
  return { index: entry('index'), client: entry('client') };
}
