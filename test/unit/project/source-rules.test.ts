import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { PROJECT_ROOT, readProjectFile } from './project-root.js';
import { filesBelow, trackedFiles } from './tracked-files.js';

const PRIVATE_KEY = /-----BEGIN (?:[A-Z]+ )?PRIVATE KEY-----\s+[A-Za-z0-9+/=\s]{40}/;
const BINARY = /\.(?:png|ico|gif|jpe?g|woff2?|bin)$/;

const sources = filesBelow(join(PROJECT_ROOT, 'src')).filter((path) => path.endsWith('.ts'));
const tests = filesBelow(join(PROJECT_ROOT, 'test')).filter((path) => path.endsWith('.ts'));

/** The modules of `src`. Each file of `src/entries` is an entry point itself, and `src/engine` is a Rust crate. */
function modules(): string[] {
  return readdirSync(join(PROJECT_ROOT, 'src'), { withFileTypes: true })
    .filter((entry) => entry.isDirectory() && !['entries', 'engine'].includes(entry.name))
    .map((entry) => `src/${entry.name}`);
}

describe('the sources', () => {
  it('have an index.ts in every module', () => {
    expect(modules()).to.include('src/base');
    expect(modules().filter((folder) => !existsSync(join(PROJECT_ROOT, folder, 'index.ts')))).to.deep.equal([]);
  });

  it('name their exports: no default export and no export of everything', () => {
    const loose = sources.filter((path) => /^export (?:default\b|\*)/m.test(readProjectFile(path)));
    expect(loose).to.deep.equal([]);
  });
});

describe('the code that Jest loads', () => {
  it('checks built-in types with src/base/realms.ts, because instanceof misses the values that Node.js creates', () => {
    const exempt = /^src\/(?:cli\/|dashboard\/page\/|base\/realms\.ts$)/;
    const check = /\binstanceof (?:(?:Range|Type|Syntax)?Error|Promise|Date|RegExp|Map|Set|Array)\b/;
    expect(sources.filter((path) => !exempt.test(path) && check.test(readProjectFile(path)))).to.deep.equal([]);
  });

  it('imports its timers from src/system, because a test may fake the global ones', () => {
    // This code owns the timers, or runs outside a test's thread.
    const exempt =
      /^src\/(?:cli|dashboard\/page|http\/browser|system\/time)\/|\/(?:watchdog-thread|addon-\w+|thread-exit|worker-link)\.ts$/;
    const use =
      /(?<![.\w`])(?:(?:set|clear)(?:Timeout|Interval|Immediate)|queueMicrotask)(?=\((?!\w+:))|process\.nextTick(?=\()|node:timers/g;
    const globalsOf = (path: string): string[] => {
      const text = readProjectFile(path);
      const isImported = (name: string): boolean => new RegExp(`import \\{[^}]*\\b${name}\\b`).test(text);
      return (text.match(use) ?? []).filter((name) => !isImported(name)).map((name) => `${path}: ${name}`);
    };
    expect(sources.filter((path) => !exempt.test(path)).flatMap(globalsOf)).to.deep.equal([]);
  });
});

describe('the code that webpack bundles', () => {
  it('loads the real timers without createRequire, which webpack replaces with undefined', () => {
    expect(readProjectFile('src/system/time/real-timers.ts')).not.to.include('createRequire');
  });
});

describe('the code that Turbopack traces', () => {
  it('starts threads with createThread, because new Worker makes next build fail', () => {
    const startsThread = (text: string): boolean =>
      text.includes('node:worker_threads') && text.includes('new Worker(');
    expect(sources.filter((path) => startsThread(readProjectFile(path)))).to.deep.equal([]);
  });
});

describe('the tests', () => {
  it('are all run: none is marked only or skip', () => {
    const marked = tests.filter((path) =>
      /\b(?:describe|it)\.(?:only|skip)\(|\bx(?:it|describe)\(/.test(readProjectFile(path)),
    );
    expect(marked).to.deep.equal([]);
  });

  it('are filed under a kind and an area: test/KIND/AREA/NAME.TIER.ts', () => {
    const place =
      /^test\/(?:unit|sim|fuzz|integration|process)\/[a-z0-9-]+\/(?:[a-z0-9-]+\/)*[a-z0-9.-]+\.(?:test|slow|full|engine|smoke)\.ts$/;
    expect(
      tests.filter((path) => /\.(?:test|slow|full|engine|smoke)\.ts$/.test(path) && !place.test(path)),
    ).to.deep.equal([]);
  });
});

describe('the repository', () => {
  it('holds no private key', () => {
    const keys = trackedFiles()
      .filter((path) => !BINARY.test(path) && existsSync(join(PROJECT_ROOT, path)))
      .filter((path) => /\.key$/.test(path) || PRIVATE_KEY.test(readProjectFile(path)));
    expect(keys).to.deep.equal([]);
  });
});
