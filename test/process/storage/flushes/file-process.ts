/**
 * Calls each operation of `NodeFileSystem` that changes the disk, and prints `OPERATION ok` or `OPERATION CODE` after each. Its
 * arguments are a directory and the platform to assume.
 */
import { toPromise } from '../../../../src/storage/disk/files/file-system.js';
import { NodeFileSystem } from '../../../../src/storage/disk/index.js';

const [directory = '', platform] = process.argv.slice(2);
Object.defineProperty(process, 'platform', { value: platform });

async function report(operation: string, running: Promise<unknown>): Promise<void> {
  const outcome = await running.then(
    () => 'ok',
    (error: NodeJS.ErrnoException) => error.code,
  );
  process.stdout.write(`${operation} ${outcome}\n`);
}

await report('at', NodeFileSystem.at(directory));
const files = new NodeFileSystem(directory);
const file = await files.create('file');
await report('syncDirectory', files.syncDirectory());
await report(
  'writeDurably',
  toPromise((done) => file.writeDurably(Buffer.alloc(10_000, 1), 0, done)),
);
await report(
  'write',
  toPromise((done) => file.write(Buffer.alloc(10_000, 2), 100, done)),
);
await report(
  'sync',
  toPromise((done) => file.sync(done)),
);
await report('truncate', file.truncate(50));
await report(
  'sync',
  toPromise((done) => file.sync(done)),
);
await file.close();
const reopened = await files.open('file');
await report(
  'writeDurably',
  toPromise((done) => reopened.writeDurably(Buffer.alloc(10, 3), 5, done)),
);
await reopened.close();
