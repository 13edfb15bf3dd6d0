import { expect } from 'chai';
import { listSchedules } from '../../../../src/schedule/index.js';
import type { Feature } from '../history.js';

const INTERVAL_MS = 2_000;

/** Every occurrence runs or is logged as skipped, a hung run does not stop its schedule, and a new timetable stays. */
export const schedules: Feature = async ({ client, history, deployment }) => {
  const runsOf = (name: string) =>
    deployment.executed().flatMap((line) => (line.startsWith(`${name} `) ? [Number(line.split(' ')[1])] : []));
  const skipsOf = (name: string) =>
    deployment
      .logs()
      .filter(({ line }) => line.includes('skipped occurrences'))
      .map(({ line }) => JSON.parse(line))
      .filter((fields) => fields.job === name)
      .flatMap(({ first, count }) => Array.from({ length: count }, (_, at) => Date.parse(first) + INTERVAL_MS * at));
  for (const name of ['complete', 'latest']) history.track(`schedule ${name}`, () => runsOf(name).at(-1) ?? 0);
  return async () => {
    const latest = runsOf('latest');
    expect(gapsIn(runsOf('complete')), "occurrences lost despite missed: 'all'").to.deep.equal([]);
    expect(gapsIn([...latest, ...skipsOf('latest')]), 'occurrences lost without a log line').to.deep.equal([]);
    expect(new Set(latest).size, 'distinct occurrences').to.equal(latest.length);
    const [, hung] = await listSchedules(client.metadata);
    expect(hung?.timetable).to.equal(deployment.codeVersion === 2 ? '*/2 * * * * * (UTC)' : 'every 2 s');
    const abandoned = deployment.logs().filter(({ line }) => line.includes('was abandoned'));
    expect(Math.min(abandoned.length, runsOf('hung').length - 1), 'runs after a hung one').to.be.above(0);
  };
};

function gapsIn(timesMs: readonly number[]): string[] {
  const sorted = timesMs.toSorted((a, b) => a - b);
  return sorted
    .filter((ms, at) => (sorted[at + 1] ?? 0) > ms + INTERVAL_MS)
    .map((ms) => new Date(ms + INTERVAL_MS).toISOString());
}
