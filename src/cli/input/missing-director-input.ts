/** Reports everything that `flotilla director` lacks in one message, so that a first start does not fail several times in turn. */
import { canProvideCertificate } from '../../certs/index.js';
import { UsageError } from '../failure.js';

export interface GivenDirectorFlags {
  readonly id?: string;
  readonly listen?: string;
  readonly data?: string;
  readonly peers?: Readonly<Record<string, string>>;
  readonly join?: readonly string[];
  readonly certs: string;
}

/** Whether the director is one of several, and has no data directory. */
export function lacksData({ data, peers = {}, join }: GivenDirectorFlags): boolean {
  return data === undefined && (join !== undefined || Object.keys(peers).length > 1);
}

/**
 * The error that names what is missing, and repeats the command with example values for it.
 *
 * @param args the command line as it was given, beginning with `director`
 */
export function missingInputError(flags: GivenDirectorFlags, args: readonly string[], reason?: string): UsageError {
  const { certs, peers = {} } = flags;
  const id =
    flags.id ?? Object.keys(peers).find((peer) => peers[peer] === flags.listen) ?? Object.keys(peers)[0] ?? 'd1';
  const examples: Record<string, string> = {};
  if (flags.id === undefined) examples['--id'] = id;
  if (flags.listen === undefined) examples['--listen'] = peers[id] ?? '127.0.0.1:7401';
  if (lacksData(flags)) examples['--data'] = `data/${id}`;
  const missing = Object.keys(examples);
  const commands = [[...args, ...Object.entries(examples).flat()]];
  if (!canProvideCertificate(certs, id)) {
    // The certificates of a new authority would be rejected by a running cluster.
    const isNewCluster = flags.join === undefined;
    missing.push(`a certificate${isNewCluster ? '' : ' of the cluster'} in the directory ${certs}`);
    if (isNewCluster) commands.unshift(['certs', 'init', '--dir', certs]);
  }
  const problem = `missing ${new Intl.ListFormat('en-GB').format(missing)}`;
  const example = commands.map(commandLine).join(' && ');
  return new UsageError(`${reason === undefined ? '' : `${reason}; `}${problem}; for example, run: ${example}`);
}

function commandLine(args: readonly string[]): string {
  // Under npx, `flotilla` is not on the PATH of the user's shell.
  const program = process.env.npm_command === 'exec' ? 'npx flotilla' : 'flotilla';
  const quoted = args.map((arg) => (/^[\w@%+=:,./-]+$/.test(arg) ? arg : `'${arg.replaceAll("'", "'\\''")}'`));
  return [program, ...quoted].join(' ');
}
