import { LIMITS } from '../../base/index.js';

/** Groups whose counters and histograms are added up under one value of the label `group`. */
export interface MeasuredGroups<Group> {
  readonly label: string;
  readonly groups: readonly Group[];
}

/**
 * Gives the first groups a label each, and all others one together. Counters and histograms make 160 samples for each label: with one
 * for each of 1,000 groups, a scrape had 13 MB and stopped the director for a second, which is longer than an election timeout.
 *
 * @param all in the order in which they were started, so that no group changes its label while the process runs
 */
export function measuredGroups<Group extends { readonly name: string }>(
  all: readonly Group[],
): MeasuredGroups<Group>[] {
  const own = all.slice(0, LIMITS.measuredGroupsMax).map((group) => ({ label: group.name, groups: [group] }));
  const others = all.slice(LIMITS.measuredGroupsMax);
  return others.length === 0 ? own : [...own, { label: '(others)', groups: others }];
}
