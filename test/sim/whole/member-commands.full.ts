import { expect } from 'chai';
import { ClusterMembership } from '../../../src/director/members/membership.js';
import { RaftGroup } from '../../../src/raft/index.js';
import { expose, seedsUpTo } from '../mutant-seeds.js';
import { type Mutant, replace } from '../mutation.js';
import { simulateMemberCommands } from './member-commands.js';

/** For more or different seeds: `SEEDS=100 FIRST=5000`. */
const FIRST = Number(process.env.FIRST ?? 1);
const SEEDS = Number(process.env.SEEDS ?? 6);
const COMMANDS = 10;

const MUTANTS: readonly Mutant[] = [
  {
    name: 'accepts a change that leaves no running majority',
    breaks: /writes have stopped after (remove|demote)/,
    install: () => replace(RaftGroup.prototype, 'checkMajority', async () => undefined),
  },
  {
    name: 'changes one group before another rejects the command',
    breaks: /was rejected, but the voters are/,
    install: () => replace(ClusterMembership.prototype, 'check', async () => undefined),
  },
];

describe('random membership commands while a minority of the directors is down, in virtual time', () => {
  it(`never stop writes, and are rejected only if they would, in ${SEEDS} runs from seed ${FIRST} on`, async () => {
    const outcomes: string[] = [];
    for (let seed = FIRST; seed < FIRST + SEEDS; seed += 1) {
      const run = simulateMemberCommands(seed, COMMANDS).catch((error: Error) => {
        throw new Error(`seed ${seed}: ${error.message}`, { cause: error });
      });
      outcomes.push(...(await run));
    }
    expect(outcomes).to.include.members(['remove: done', 'remove: MEMBERSHIP_INVALID']);
  }).timeout(0);

  for (const mutant of MUTANTS) {
    it(`expose a cluster that ${mutant.name}`, async () => {
      const simulate = (seed: number) => simulateMemberCommands(seed, COMMANDS);
      await simulate(await expose('member commands', mutant, seedsUpTo(100), simulate));
    }).timeout(0);
  }
});
