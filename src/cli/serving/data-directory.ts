import { mkdirSync } from 'node:fs';
import { FlotillaError } from '../../base/index.js';

/**
 * Creates a data directory that only its owner can read, unless it exists.
 *
 * @throws FlotillaError `FILE_UNUSABLE`
 */
export function makeDataDirectory(dir: string): void {
  try {
    mkdirSync(dir, { recursive: true, mode: 0o700 });
  } catch (error) {
    const why = error instanceof Error && 'code' in error ? String(error.code) : String(error);
    throw new FlotillaError(
      'FILE_UNUSABLE',
      `--data ${dir} cannot be created (${why}); choose a directory that can be written`,
    );
  }
}
