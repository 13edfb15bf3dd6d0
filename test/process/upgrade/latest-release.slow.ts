import { RELEASES } from '../../compat/releases.js';
import { describeUpgrade } from './rolling-upgrade.js';

for (const release of Object.entries(RELEASES).slice(-1)) describeUpgrade(release, { withRollback: false });
