/** Entry point of the process that runs one simulation of the fleet suite. */
import { serveRequests } from '../../harness/child.js';
import { measureBalance } from './balance.js';

serveRequests({ balance: measureBalance });
