import { operationError, type RpcError } from '../../base/index.js';

export const ADMINISTER = 'administer';

/** The error for another submitter's job. It does not advise granting `administer`, which would open every job. */
export function foreignJob(method: string): RpcError {
  const remedy = `use its submitter's certificate and user, or declare ${method} with shared: true if its jobs are the same for everyone`;
  return operationError('FORBIDDEN', `the job belongs to another submitter: ${remedy}`, {
    details: { right: ADMINISTER },
  });
}
