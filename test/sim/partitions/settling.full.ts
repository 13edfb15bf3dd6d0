import { describeSettling } from './settling.js';

// Each write makes all 20 workers plan, so a whole deploy would take minutes.
describeSettling(1_000, 20, 2);
