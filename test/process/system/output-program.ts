/** Prints numbered lines to stderr in one event-loop iteration, reports their cost on stdout, and ends as it is told. */
import { spawnSync } from 'node:child_process';
import fs, { writeSync } from 'node:fs';
import { bufferAllOutput, droppedLines, standardLogger, startWatchdog } from '../../../src/system/index.js';

const [writer, count, end, length = '16000'] = process.argv.slice(2);
const logger = standardLogger({ level: 'warn' });
if (writer === 'console') bufferAllOutput();
logger.warn({}, 'started');
// This makes the shared pipe blocking.
const sharePipe = () => spawnSync('true', { stdio: 'inherit' });
sharePipe();
for (let line = 0; line < Number(count); line += 1) {
  const text = `line ${line} ${'x'.repeat(Number(length))}`;
  if (writer === 'console') console.error(text);
  else logger.warn({}, text);
  // As in a node, other code uses the pool of `Buffer` between two lines.
  for (let left = 2; left > 0; left -= 1) Buffer.allocUnsafe(4_000);
}
// The second collection waits until the first has freed the buffers.
globalThis.gc?.();
globalThis.gc?.();
writeSync(1, JSON.stringify({ dropped: droppedLines.total, bufferBytes: process.memoryUsage().arrayBuffers }));

if (end === 'exit') process.exit(3);
// The exit alternates between sleeping and writing. Another process starts at one of these moments.
if (end === 'share-in-sleep') {
  Object.assign(Atomics, { wait: sharePipe });
  process.exit(3);
}
if (end === 'share-before-write') {
  const write = fs.writeSync;
  const writeShared = (fd: number, bytes: Buffer) => {
    sharePipe();
    return write(fd, bytes);
  };
  Object.assign(fs, { writeSync: writeShared });
  process.exit(3);
}
if (end === 'throw') throw new Error('fatal');
if (end === 'hang') {
  startWatchdog({ stallMs: 200, onFailure: () => process.exit(2) });
  setTimeout(() => {
    sharePipe();
    for (;;);
  }, 100);
}
process.stdin.resume();
