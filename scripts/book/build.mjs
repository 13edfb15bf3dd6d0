/** `npm run book` builds the site in `book/book` with mdBook, adds the API reference and Mermaid, and checks the links of its pages. */
import { spawnSync } from 'node:child_process';
import { copyFileSync, existsSync, readdirSync, readFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { parseHTML } from 'linkedom';
import { Application, TSConfigReader } from 'typedoc';
import { ENTRIES } from '../package/entries.mjs';

const root = join(import.meta.dirname, '../..');
const site = join(root, 'book/book');
const documents = new Map();

const { error, status } = spawnSync(process.env.MDBOOK ?? 'mdbook', ['build', 'book'], { cwd: root, stdio: 'inherit' });
if (error !== undefined) console.error(`book: cannot run mdBook (${error.message}).\n${installationAdvice()}`);
if (status !== 0) process.exit(1);
copyFileSync(join(root, 'node_modules/@mermaid-js/tiny/dist/mermaid.tiny.js'), join(site, 'mermaid.js'));
await writeApiReference();

// The print page repeats the others, and the page for missing files links from the top of a web server.
const pages = readdirSync(site, { recursive: true }).filter((path) => /^(?!api\b|print\.|404\.).*\.html$/.test(path));
const broken = pages.flatMap((page) => brokenLinks(join(site, page)).map((link) => `${page}: ${link}`));
for (const line of broken) console.error(`book: broken link in ${line}`);
console.log(`book: ${pages.length} pages, ${broken.length} broken links; open book/book/index.html`);
process.exitCode = broken.length === 0 ? 0 : 1;

/** The download is mdBook's own build, in the version of `.ci/tool`. `npm run` has its destination on PATH. */
function installationAdvice() {
  const releases = 'https://github.com/rust-lang/mdBook/releases';
  const cpu = { x64: 'x86_64', arm64: 'aarch64' }[process.arch];
  const system = { linux: 'unknown-linux-musl', darwin: 'apple-darwin' }[process.platform];
  const download =
    cpu === undefined || system === undefined
      ? `download it from ${releases} into node_modules/.bin`
      : `curl -fL ${releases}/download/v0.5.2/mdbook-v0.5.2-${cpu}-${system}.tar.gz | tar -xz -C node_modules/.bin`;
  return [
    'Install it in one of these ways, and then repeat `npm run book`:',
    download,
    'conda install -c conda-forge mdbook',
    'cargo install --locked mdbook',
  ].join('\n  ');
}

async function writeApiReference() {
  const application = await Application.bootstrap(
    {
      name: 'Flotilla API',
      entryPoints: Object.values(ENTRIES).map((path) => join(root, `${path}.ts`).replaceAll('\\', '/')),
      tsconfig: join(root, 'tsconfig.json'),
      compilerOptions: { noEmit: true },
      readme: 'none',
      disableSources: true,
      excludeInternal: true,
      skipErrorChecking: true,
      logLevel: 'Error',
    },
    [new TSConfigReader()],
  );
  const project = await application.convert();
  if (project === undefined) process.exit(1);
  // TypeDoc names modules after their files, but users know them by their import paths.
  for (const [entry, path] of Object.entries(ENTRIES)) {
    const module = project.children.find(
      ({ name }) => name === path.replace(/^src\/|\/index$/g, '').replace(/^src$/, 'index'),
    );
    module.name = entry === 'index' ? 'flotilla-rpc' : `flotilla-rpc/${entry}`;
  }
  await application.generateDocs(project, join(site, 'api'));
}

/**
 * Links to other sites are not followed. A file outside the site counts as missing, because a web server would not have it. The
 * canonical link is the target of a redirect page.
 */
function brokenLinks(page) {
  const links = [...documentAt(page).querySelectorAll('main a[href], main img[src], link[rel=canonical]')];
  return links
    .map((element) => element.getAttribute('href') ?? element.getAttribute('src'))
    .filter((link) => {
      const url = new URL(link, pathToFileURL(page));
      if (url.protocol !== 'file:') return false;
      const file = fileURLToPath(url);
      if (relative(site, file).startsWith('..') || !existsSync(file)) return true;
      return url.hash !== '' && documentAt(file).getElementById(decodeURIComponent(url.hash.slice(1))) === null;
    });
}

function documentAt(file) {
  if (!documents.has(file)) documents.set(file, parseHTML(readFileSync(file, 'utf8')).document);
  return documents.get(file);
}
