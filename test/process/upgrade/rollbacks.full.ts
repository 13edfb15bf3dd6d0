import { releasesUnderTest } from '../../compat/releases.js';
import { describeUpgrade } from './rolling-upgrade.js';

for (const release of releasesUnderTest()) describeUpgrade(release, { withRollback: true });
