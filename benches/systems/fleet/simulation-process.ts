/** Entry point of the process that runs one simulation of the fleet suite. */
import { serveRequests } from '../../harness/child.js';
import { measureBalance } from './balance.js';
import { measurePicks } from './pick.js';
import { simulateDeploy } from './simulated-deploy.js';

serveRequests({ balance: measureBalance, deploy: simulateDeploy, pick: measurePicks });
