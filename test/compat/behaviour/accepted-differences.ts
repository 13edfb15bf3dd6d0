import type { Difference } from './differences.js';

/**
 * The tests of releases that fail against the current package. Only three causes are acceptable: a wrong result was corrected, a
 * message was reworded, or the test checks a detail that was never promised. Anything else breaks programs, and must be fixed.
 */
export const ACCEPTED_DIFFERENCES: readonly Difference[] = [];
