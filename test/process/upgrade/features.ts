import { RELEASES } from '../../compat/releases.js';

/** The release that introduced each feature with stored data. Keys and leases are in all releases. */
const INTRODUCED = {
  /** Access rules, the deny list and key quotas. */
  settings: '0.2.0',
  actors: '0.3.0',
  schedules: '0.3.0',
  pausedSchedules: '0.4.0',
  jobs: '0.4.0',
  childJobs: '0.5.0',
};

/** The name of the build that runs these tests, wherever a release is expected. */
export const THIS_VERSION = 'this version';

export function hasFeature(release: string, feature: keyof typeof INTRODUCED): boolean {
  const order = [...Object.keys(RELEASES), THIS_VERSION];
  return order.indexOf(release) >= order.indexOf(INTRODUCED[feature]);
}
