import type { Command } from 'commander';
import { type RecoveryReport, recoverCluster } from '../../director/index.js';
import { EXIT_OK, type Finish } from '../failure.js';
import { addCerts, addJson, type CommonFlags, type JsonFlags } from '../input/shared-options.js';
import { print, printJson } from '../output/print.js';

interface RecoverFlags extends CommonFlags, JsonFlags {
  readonly data: string;
  readonly dryRun: boolean;
}

export function addRecover(program: Command, finish: Finish): void {
  const command = program
    .command('recover')
    .description(
      'Recover from permanent quorum loss: make a surviving director, which must be stopped, the only voter of a new cluster with its data.',
    )
    .requiredOption('--data <DIR>', 'data directory of the surviving director')
    .option(
      '--dry-run',
      'only print the state of the director, for example to find the best of several survivors',
      false,
    );
  addJson(addCerts(command)).action((flags: RecoverFlags) => finish(runRecover(flags)));
}

async function runRecover({ data, dryRun, json }: RecoverFlags): Promise<number> {
  const report = await recoverCluster(data, { dryRun });
  if (json) printJson(report);
  else print(describe(report, data));
  return EXIT_OK;
}

function describe(report: RecoveryReport, data: string): string {
  const { director, clusterId, formerClusterId, lost, groups, revision, keys } = report;
  const ends = groups.map(({ group, lastIndex, lastTerm, commitIndex }) => {
    return `group ${group}: last entry ${lastIndex} of term ${lastTerm}; known to be committed up to ${commitIndex}`;
  });
  const content = [
    `metadata: revision ${revision}, ${keys} keys`,
    ...ends,
    `Writes that ${lost.join(', ') || 'other directors'} acknowledged after these entries, without ${director}, are lost.`,
  ];
  if (clusterId === undefined) {
    const next =
      'Recover from the survivor with the highest last term and, if these are equal, the highest last entry.';
    return [`director ${director} of cluster ${formerClusterId}; nothing was changed`, ...content, next].join('\n');
  }
  const others = lost[0] ?? 'ID';
  return [
    `director ${director} is the only voter of the new cluster ${clusterId}, formerly ${formerClusterId}`,
    ...content,
    'What to do now:',
    `  flotilla director --id ${director} --listen HOST:PORT --data ${data}`,
    `  flotilla member add ${others}, then start it with --join HOST:PORT and an empty data directory; repeat for each director`,
    `Never start ${lost.join(', ') || 'a former director'} with its old data: two of them could continue the former cluster.`,
  ].join('\n');
}
