import { mkdirSync } from 'node:fs';
import { FlotillaError } from '../../base/index.js';
import { systemCode } from '../failure.js';

/**
 * Creates a data directory that only its owner can read, unless it exists. Opening it makes its name durable.
 *
 * @throws FlotillaError `FILE_UNUSABLE`
 */
export function makeDataDirectory(dir: string): void {
  try {
    mkdirSync(dir, { recursive: true, mode: 0o700 });
  } catch (error) {
    throw new FlotillaError(
      'FILE_UNUSABLE',
      `the data directory ${dir} cannot be created (${systemCode(error)}); choose a writable one with --data`,
    );
  }
}
