import { readFileSync } from 'node:fs';
import { PACKAGE_VERSION } from '../base/index.js';

/** The version of this package, with the build commit if known, such as `1.2.3+1a2b3c4`. */
export const VERSION = PACKAGE_VERSION + buildOf();

/** The build writes the commit to a file next to the compiled code. */
function buildOf(): string {
  try {
    return `+${readFileSync(new URL('./commit.txt', import.meta.url), 'utf8').trim()}`;
  } catch {
    return '';
  }
}
