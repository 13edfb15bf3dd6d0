import { Command } from 'commander';
import { VERSION } from '../node/index.js';
import type { Finish } from './failure.js';

/**
 * Creates the command-line parser. It starts the given command and passes its promise to `finish`. Usage errors throw a
 * `CommanderError`.
 *
 * @param only if this names a command, the code of the others is not loaded
 */
export async function createProgram(finish: Finish, only?: string): Promise<Command> {
  const program = new Command('flotilla')
    .description('Clusters of directors and workers that talk RPC over QUIC.')
    .version(VERSION, '--version', 'print the version')
    .helpOption('-h, --help', 'print this help')
    .helpCommand(false)
    .addHelpText('after', AFTER_HELP);
  // Errors are thrown, so that `run` can print them on one line. Commands inherit this only if they are added
  // afterwards.
  program.exitOverride().configureOutput({ outputError: () => undefined });
  const named = Object.entries(COMMANDS).filter(([name]) => name === only);
  const loaders = named.length > 0 ? named : Object.entries(COMMANDS);
  for (const add of await Promise.all(loaders.map(([, load]) => load()))) add(program, finish);
  return program;
}

/** In the order of the help. */
const COMMANDS: Readonly<Record<string, () => Promise<(program: Command, finish: Finish) => void>>> = {
  certs: async () => (await import('./commands/certs.js')).addCertificates,
  up: async () => (await import('./commands/up.js')).addUp,
  director: async () => (await import('./commands/director.js')).addDirector,
  worker: async () => (await import('./commands/worker.js')).addWorker,
  gateway: async () => (await import('./commands/gateway.js')).addGateway,
  call: async () => (await import('./commands/call.js')).addCall,
  status: async () => (await import('./commands/status.js')).addStatus,
  doctor: async () => (await import('./commands/doctor.js')).addDoctor,
  members: async () => (await import('./commands/members.js')).addMembers,
  actors: async () => (await import('./commands/actors.js')).addActors,
  schedules: async () => (await import('./commands/schedules.js')).addSchedules,
  jobs: async () => (await import('./commands/jobs.js')).addJobs,
  top: async () => (await import('./commands/top.js')).addTop,
  member: async () => (await import('./commands/member.js')).addMember,
  kv: async () => (await import('./commands/kv.js')).addKeyValue,
  loadtest: async () => (await import('./commands/loadtest.js')).addLoadtest,
  backup: async () => (await import('./commands/backup.js')).addBackup,
  restore: async () => (await import('./commands/backup.js')).addRestore,
  recover: async () => (await import('./commands/recover.js')).addRecover,
  keys: async () => (await import('./commands/keys.js')).addKeys,
  access: async () => (await import('./commands/access.js')).addAccess,
  tune: async () => (await import('./commands/tune.js')).addTune,
  wal: async () => (await import('./commands/wal.js')).addWal,
  engine: async () => (await import('./commands/engine.js')).addEngine,
};

const AFTER_HELP = `
Run \`flotilla COMMAND --help\` for the flags of a command and their defaults.
Exit codes: 0 success, 1 failure, 2 wrong usage.

Try it:
  flotilla up
  flotilla call text.count '{"text":"a b a"}' --filter role=worker --json`;
