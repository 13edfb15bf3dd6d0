import { Tally } from '../../../src/base/index.js';
import { generateProgram } from './generate.js';
import { History } from './history.js';
import { INVARIANTS } from './invariants.js';
import { Player } from './player.js';
import { Site } from './site.js';

/**
 * Plays the seed's program, in which two tenants submit, share, change and resubmit families of jobs, with short retention and
 * while workers and leaders are killed. Returns how often each kind of event has occurred.
 *
 * @throws Error with the first violation of each invariant
 */
export async function simulateFamilies(seed: number, episodeCount = 30): Promise<Record<string, number>> {
  const history = new History();
  await new Player(await Site.start(seed, history), history).play(generateProgram(seed, episodeCount));
  const violations = Object.entries(INVARIANTS).flatMap(([name, violationsOf]) => {
    const [first] = violationsOf(history);
    return first === undefined ? [] : `${name}: ${first}`;
  });
  if (violations.length > 0) throw new Error(violations.join('\n'));
  return countsOf(history);
}

function countsOf({ runs, submits, outcomes, requests, trespasses }: History): Record<string, number> {
  const counts = new Tally();
  counts.add('runs', runs.length);
  counts.add('duplicates', submits.filter(({ reply }) => reply?.isDuplicate).length);
  counts.add('trespasses', trespasses.length);
  for (const { type } of requests) counts.add(type, 1);
  for (const { reason } of outcomes) counts.add(reason ?? 'results', 1);
  return Object.fromEntries(counts.entries());
}
