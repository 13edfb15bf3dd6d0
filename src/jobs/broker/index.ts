/** The directors' part of durable jobs. A leader loads it when its cluster has had a job. */
export { JobBroker } from './broker.js';
export type { BrokerDependencies } from './dependencies.js';
