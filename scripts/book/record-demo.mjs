/** Runs the demo and saves its output as the README's animation: `npm run book:demo` (builds first). */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { COLUMNS, terminalSvg } from './terminal-svg.mjs';

const FILE = 'book/src/demo.svg';
const root = join(import.meta.dirname, '../..');
// The demo redraws its progress only on a terminal.
const asTerminal = `data:text/javascript,Object.assign(process.stdout,{isTTY:true,columns:${COLUMNS}})`;
// In an empty folder, the demo creates its certificates and prints only a relative path.
const cwd = mkdtempSync(join(tmpdir(), 'flotilla-recording-'));
const args = ['--import', asTerminal, join(root, 'dist/examples/demo/main.js'), '--certs', join(cwd, 'certs')];

const writes = [{ atMs: performance.now(), text: '$ npm run demo\n' }];
const demo = spawn(process.execPath, args, { cwd, stdio: ['ignore', 'pipe', 'inherit'] });
demo.stdout.setEncoding('utf8').on('data', (text) => {
  writes.push({ atMs: performance.now(), text });
  process.stdout.write(text);
});
const [code] = await once(demo, 'close');
rmSync(cwd, { recursive: true });

if (code === 0) {
  writeFileSync(join(root, FILE), terminalSvg('The output of npm run demo, with pauses shortened', writes));
  console.log(`wrote ${FILE}`);
} else {
  console.error(`the demo failed, so ${FILE} is unchanged`);
  process.exitCode = 1;
}
