/** Prints numbered lines to stderr in one event-loop iteration, reports the dropped ones on stdout, and ends as it is told. */
import { spawnSync } from 'node:child_process';
import { writeSync } from 'node:fs';
import { bufferAllOutput, droppedLines, standardLogger, startWatchdog } from '../../../src/system/index.js';

const [writer, count, end] = process.argv.slice(2);
const logger = standardLogger({ level: 'warn' });
if (writer === 'console') bufferAllOutput();
logger.warn({}, 'started');
// This makes the shared pipe blocking.
const sharePipe = () => spawnSync('true', { stdio: 'inherit' });
sharePipe();
for (let line = 0; line < Number(count); line += 1) {
  const text = `line ${line} ${'x'.repeat(16_000)}`;
  if (writer === 'console') console.error(text);
  else logger.warn({}, text);
}
writeSync(1, `${droppedLines.total}\n`);

if (end === 'exit') process.exit(3);
if (end === 'throw') throw new Error('fatal');
if (end === 'hang') {
  startWatchdog({ stallMs: 200, onFailure: () => process.exit(2) });
  setTimeout(() => {
    sharePipe();
    for (;;);
  }, 100);
}
process.stdin.resume();
