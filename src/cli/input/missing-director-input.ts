/** Reports everything that `flotilla director` lacks in one message, so that a first start does not fail several times in turn. */
import { canProvideCertificate } from '../../certs/index.js';
import { UsageError } from '../failure.js';

export interface GivenDirectorFlags {
  readonly id?: string;
  readonly listen?: string;
  readonly peers?: Readonly<Record<string, string>>;
  readonly join?: readonly string[];
  readonly certs: string;
}

export function isOneOfSeveral({ peers = {}, join }: GivenDirectorFlags): boolean {
  return join !== undefined || Object.keys(peers).length > 1;
}

/**
 * The error that names what is missing, and repeats the command with example values for it.
 *
 * @param args the command line as it was given, beginning with `director`
 */
export function missingInputError(flags: GivenDirectorFlags, args: readonly string[]): UsageError {
  const { certs, peers } = flags;
  const id = flags.id ?? exampleId(flags);
  const examples: Record<string, string> = {};
  if (flags.id === undefined) examples['--id'] = id;
  if (flags.listen === undefined)
    examples['--listen'] = peers === undefined ? '127.0.0.1:7401' : (peers[id] ?? 'HOST:PORT');
  const missing = Object.keys(examples);
  const commands = [[...args, ...Object.entries(examples).flat()]];
  if (!canProvideCertificate(certs, id)) {
    // Directors that each created their own authority would reject one another.
    const origin = isOneOfSeveral(flags)
      ? ' (run `flotilla certs init` once for the whole cluster, and copy the files)'
      : '';
    missing.push(`a certificate in the directory ${certs}${origin}`);
    if (!isOneOfSeveral(flags)) commands.unshift(['certs', 'init', '--dir', certs]);
  }
  const problem = `missing ${new Intl.ListFormat('en-GB').format(missing)}`;
  const example = commands.map(commandLine).join(' && ');
  return new UsageError(`${problem}; for example, run: ${example}`);
}

/** Only the user knows which of several directors this is, so that is a placeholder. */
function exampleId(flags: GivenDirectorFlags): string {
  return isOneOfSeveral(flags) ? 'ID' : (Object.keys(flags.peers ?? {})[0] ?? 'd1');
}

function commandLine(args: readonly string[]): string {
  // Under npx, `flotilla` is not on the PATH of the user's shell.
  const program = process.env.npm_command === 'exec' ? 'npx flotilla' : 'flotilla';
  const quoted = args.map((arg) => (/^[\w@%+=:,./-]+$/.test(arg) ? arg : `'${arg.replaceAll("'", "'\\''")}'`));
  return [program, ...quoted].join(' ');
}
