import { Command } from 'commander';
import { VERSION } from '../node/index.js';
import { addAccess } from './commands/access.js';
import { addBackup, addRestore } from './commands/backup.js';
import { addCall } from './commands/call.js';
import { addCertificates } from './commands/certs.js';
import { addDirector } from './commands/director.js';
import { addDoctor } from './commands/doctor.js';
import { addEngine } from './commands/engine.js';
import { addGateway } from './commands/gateway.js';
import { addKeys } from './commands/keys.js';
import { addKeyValue } from './commands/kv.js';
import { addLoadtest } from './commands/loadtest.js';
import { addMember } from './commands/member.js';
import { addMembers } from './commands/members.js';
import { addRecover } from './commands/recover.js';
import { addSchedules } from './commands/schedules.js';
import { addStatus } from './commands/status.js';
import { addTop } from './commands/top.js';
import { addTune } from './commands/tune.js';
import { addUp } from './commands/up.js';
import { addWal } from './commands/wal.js';
import { addWorker } from './commands/worker.js';
import type { Finish } from './failure.js';

/**
 * Creates the command-line parser. It starts the given command and passes its promise to `finish`. Usage errors throw a
 * `CommanderError`.
 */
export function createProgram(finish: Finish): Command {
  const program = new Command('flotilla')
    .description('Clusters of directors and workers that talk RPC over QUIC.')
    .version(VERSION, '--version', 'print the version')
    .helpOption('-h, --help', 'print this help')
    .helpCommand(false)
    .addHelpText('after', AFTER_HELP);
  // Errors are thrown, so that `run` can print them on one line. Commands inherit this only if they are added
  // afterwards.
  program.exitOverride().configureOutput({ outputError: () => undefined });
  addCertificates(program, finish);
  addUp(program, finish);
  addDirector(program, finish);
  addWorker(program, finish);
  addGateway(program, finish);
  addCall(program, finish);
  addStatus(program, finish);
  addDoctor(program, finish);
  addMembers(program, finish);
  addSchedules(program, finish);
  addTop(program, finish);
  addMember(program, finish);
  addKeyValue(program, finish);
  addLoadtest(program, finish);
  addBackup(program, finish);
  addRestore(program, finish);
  addRecover(program, finish);
  addKeys(program, finish);
  addAccess(program, finish);
  addTune(program, finish);
  addWal(program, finish);
  addEngine(program, finish);
  return program;
}

const AFTER_HELP = `
Run \`flotilla COMMAND --help\` for the flags of a command and their defaults.
Exit codes: 0 success, 1 failure, 2 wrong usage.

Try it:
  flotilla up
  flotilla call text.count '{"text":"a b a"}' --filter role=worker --json`;
