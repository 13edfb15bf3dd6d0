import { describeEndings } from './endings.js';

// The full tier has all endings, and the pools.
describeEndings(['main'], ['a result', 'an abort by the caller']);
