import { describeEndings } from './endings.js';

describeEndings(['main']);
describeEndings(['threads', 'processes']);
