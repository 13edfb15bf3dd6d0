// Browsers load this file with service definitions, so it does not import the error table.
import { brandClass } from '../brand-class.js';
import type { Reason } from './error-table.js';

/**
 * An error outside a call, concerning an option, a certificate, an address, a file or a socket. Its `code` is
 * stable and listed in the error reference. Its `message` is one line that says what to do.
 */
export class FlotillaError extends Error {
  static {
    brandClass(FlotillaError, 'FlotillaError');
  }

  override readonly name: string = 'FlotillaError';
  readonly code: Reason;

  constructor(code: Reason, message: string, options?: { cause?: unknown }) {
    super(message, options);
    this.code = code;
  }
}
