import { FlotillaError } from '../../base/index.js';
import type { DashboardOptions, MetadataAccess } from '../../dashboard/index.js';
import type { HttpOption } from '../../node/index.js';

/** The option `http` of a director. */
export type DirectorHttpOption =
  | string
  | (Exclude<HttpOption, string> & {
      /**
       * What the dashboard may do with metadata keys: `none`, `read` (default) or `write`. With client certificates,
       * the permissions of each certificate limit it further. `none` also hides jobs, with their inputs and results.
       */
      readonly metadata?: MetadataAccess | undefined;
      /**
       * Lets the dashboard's viewers who enter this token retry and cancel jobs, and pause and resume queues. It has at least 16
       * printable ASCII characters without spaces, and differs from `token`. Default: the dashboard cannot change jobs.
       */
      readonly actionToken?: string | undefined;
    });

/** Checks the dashboard's part of the option, and applies its defaults. @throws FlotillaError `OPTION_INVALID` */
export function dashboardOptionsOf(http: DirectorHttpOption | undefined): DashboardOptions {
  const given = typeof http === 'string' ? undefined : http;
  const metadata = given?.metadata ?? 'read';
  const actionToken = given?.actionToken;
  if (actionToken === undefined) return { metadata };
  if (typeof actionToken !== 'string' || !/^[\x21-\x7e]{16,}$/.test(actionToken)) {
    throw invalidToken('must be 16 or more letters, digits and symbols without spaces');
  }
  if (actionToken === given?.token) {
    throw invalidToken('must differ from http.token (--http-token), or every reader could change jobs');
  }
  if (metadata === 'none') throw invalidToken("needs the jobs that http.metadata (--http-metadata) 'none' hides");
  return { metadata, actionToken };
}

function invalidToken(problem: string): FlotillaError {
  return new FlotillaError('OPTION_INVALID', `http.actionToken (--http-action-token) ${problem}`);
}
