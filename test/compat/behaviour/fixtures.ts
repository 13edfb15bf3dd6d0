/**
 * Internal helpers with which the tests of releases prepare inputs and read results, under the names that they had then. When one
 * is renamed, keep its old name here.
 */
export { shardOfKey } from '../../../src/actors/definition/index.js';
export { deferred, Prng, pause } from '../../../src/base/index.js';
export { dnsName, nodeNames } from '../../../src/certs/subject-names.js';
export { freePorts } from '../../../src/cli/supervise/free-ports.js';
export { loadJobBroker } from '../../../src/director/jobs.js';
export { directorMetrics } from '../../../src/director/metrics.js';
export {
  chunksOf,
  END_STREAM,
  ENVELOPES_TYPE,
  encodeEnvelope,
  KEEP_ALIVE,
} from '../../../src/http/browser/envelope.js';
export { publicError } from '../../../src/http/errors.js';
export { JobBroker } from '../../../src/jobs/broker/index.js';
export { shedError } from '../../../src/rpc/index.js';
export { SCHEDULE_PERMISSIONS, SCHEDULE_PERMISSIONS as SCHEDULE_RIGHTS } from '../../../src/schedule/state.js';
export { grantToWorkers, requiredPermissions, requiredPermissions as neededRights } from '../../../src/worker/index.js';
export { loadJobRunner } from '../../../src/worker/jobs.js';
