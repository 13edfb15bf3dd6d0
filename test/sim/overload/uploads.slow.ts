import { UPLOAD_KINDS } from './saturated-link.js';
import { simulateUploads } from './simulate-uploads.js';

describe('a link that is too slow for its uploads', () => {
  it('admits all kinds of calls alike', () => simulateUploads(1, { kinds: UPLOAD_KINDS, load: 2, workers: 1 }));
});
