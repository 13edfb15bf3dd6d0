import type { Command } from 'commander';
import type { Finish } from '../failure.js';
import { duration, wholeNumber } from '../input/flags.js';
import { addConnect } from '../input/shared-options.js';
import type { DeleteFlags, PutFlags, RangeFlags, WatchFlags } from '../kv/keys.js';
import { addKv, addRead, addSelection, type KvFlags, MAX_REVISION, type ReadFlags } from '../kv/options.js';
import type { ExportFlags } from '../kv/transfer-keys.js';

export function addKeyValue(program: Command, finish: Finish): void {
  const kv = program
    .command('kv')
    .description('Read, change and watch the keys of the key-value store.')
    .helpCommand(false);
  addGet(kv, finish);
  addPut(kv, finish);
  addDelete(kv, finish);
  addRange(kv, finish);
  addWatch(kv, finish);
  addTransaction(kv, finish);
  addExport(kv, finish);
  addImport(kv, finish);
}

function addGet(kv: Command, finish: Finish): void {
  const get = kv.command('get').argument('<KEY>', 'the key');
  addRead(get)
    .description('Print the value of a key unchanged. The exit code is 1 when the key does not exist.')
    .action((key: string, flags: ReadFlags) =>
      finish(import('../kv/keys.js').then(({ runGet }) => runGet(key, flags))),
    );
}

function addPut(kv: Command, finish: Finish): void {
  const put = kv
    .command('put')
    .description('Set a key.')
    .argument('<KEY>', 'the key')
    .argument('<VALUE>', 'its value; - reads it from standard input')
    .option(
      '--lease <MS>',
      'delete the key after this many milliseconds, unless it is put again first (default: keep it)',
      duration('milliseconds', 100, 604_800_000),
    );
  addKv(put).action((key: string, value: string, flags: PutFlags) =>
    finish(import('../kv/keys.js').then(({ runPut }) => runPut(key, value, flags))),
  );
}

function addDelete(kv: Command, finish: Finish): void {
  const del = kv
    .command('del')
    .description('Delete a key, or all keys that begin with a prefix, and print how many were deleted.')
    .argument('[KEY]', 'the key')
    .option(
      '--prefix <PREFIX>',
      'instead of KEY: delete all keys that begin with PREFIX, at most 10,000 (default: none)',
    );
  addKv(del).action((key: string | undefined, flags: DeleteFlags) =>
    finish(import('../kv/keys.js').then(({ runDelete }) => runDelete(key, flags))),
  );
}

function addRange(kv: Command, finish: Finish): void {
  const range = addSelection(kv.command('range'))
    .description('Print keys and their values in key order, one key per line, with a tab before the value.')
    .option('--limit <N>', 'print at most this many keys (default: all)', wholeNumber(1, MAX_REVISION))
    .option('--keys-only', 'print the keys without their values', false)
    .option('--count', 'print only the number of keys', false);
  addRead(range).action((prefix: string | undefined, flags: RangeFlags) =>
    finish(import('../kv/keys.js').then(({ runRange }) => runRange(prefix, flags))),
  );
}

function addWatch(kv: Command, finish: Finish): void {
  const watch = addSelection(kv.command('watch'))
    .description('Print changes of keys, one per line, until Ctrl-C.')
    .option(
      '--from-revision <N>',
      'start from this revision (default: only changes from now on)',
      wholeNumber(1, MAX_REVISION),
    );
  addConnect(watch).action((prefix: string | undefined, flags: WatchFlags) =>
    finish(import('../kv/keys.js').then(({ runWatch }) => runWatch(prefix, flags))),
  );
}

function addTransaction(kv: Command, finish: Finish): void {
  const txn = kv
    .command('txn')
    .description('Run a transaction: the operations in "do" if all conditions in "if" hold, otherwise those in "else".')
    .argument('<JSON>', 'the transaction; - reads it from standard input')
    .addHelpText('after', TRANSACTION_HELP);
  addKv(txn).action((document: string, flags: KvFlags) =>
    finish(import('../kv/transaction.js').then(({ runTransaction }) => runTransaction(document, flags))),
  );
}

function addExport(kv: Command, finish: Finish): void {
  const command = addSelection(kv.command('export'))
    .description('Print keys as JSON lines, {"key":"...","value":"..."}, with "base64" for values that are not text.')
    .option('--leased', 'include keys that are attached to a lease; an import makes them permanent', false);
  addRead(command).action((prefix: string | undefined, flags: ExportFlags) =>
    finish(import('../kv/transfer-keys.js').then(({ runExport }) => runExport(prefix, flags))),
  );
}

function addImport(kv: Command, finish: Finish): void {
  const command = kv
    .command('import')
    .description('Set the keys from a file written by `kv export`. Other keys are kept.')
    .argument('<FILE>', 'the file; - reads standard input');
  addKv(command).action((file: string, flags: KvFlags) =>
    finish(import('../kv/transfer-keys.js').then(({ runImport }) => runImport(file, flags))),
  );
}

const TRANSACTION_HELP = `
A condition names a key and one of exists, value, version, createRevision, modRevision, lease, with "is" one of
= (the default), !=, < and >. An operation is a put, a delete or a get. A value is text, {"json": ...} or {"base64": "..."}.

  flotilla kv txn '{"if":[{"key":"config","modRevision":7}],
                    "do":[{"put":"config","value":{"json":{"size":3}}}],
                    "else":[{"get":"config"}]}'`;
