import { FlotillaError } from '../../base/index.js';

/** A `LOG_CORRUPT` error that also has the location of the damage, for `flotilla wal inspect`. */
export class LogDamage extends FlotillaError {
  /** Path of the segment. */
  readonly file: string;
  readonly offset: number;
  /** Description of the damage, without file, offset and advice. */
  readonly what: string;

  constructor(file: string, offset: number, what: string) {
    super('LOG_CORRUPT', `${file}: offset ${offset}: ${what}; ${ADVICE}`);
    this.file = file;
    this.offset = offset;
    this.what = what;
  }
}

const ADVICE =
  'check it with `flotilla wal inspect`, then remove this member from the group and add it again with an empty directory';
