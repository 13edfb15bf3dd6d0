// Browsers load this file with the definitions of services, so it does not import the error table.
import type { Reason } from './error-table.js';

/**
 * An error that does not belong to a call, but to an option, a certificate, an address, a file or a socket. Its `code` is
 * stable and explained on the book's page of errors. Its `message` is one line that says what to do.
 */
export class FlotillaError extends Error {
  override readonly name: string = 'FlotillaError';
  readonly code: Reason;

  constructor(code: Reason, message: string, options?: { cause?: unknown }) {
    super(message, options);
    this.code = code;
  }
}
