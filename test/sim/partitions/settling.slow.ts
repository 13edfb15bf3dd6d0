import { describeSettling } from './settling.js';

describeSettling(100, 5);
