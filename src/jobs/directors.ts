import { type Caller, type ClusterCallOptions, type ServiceClient, serviceClient } from '../rpc/index.js';
import { JobService } from './protocol/messages.js';
import { explainOldDirector } from './protocol/old-directors.js';

export type JobServiceClient = ServiceClient<typeof JobService.methods, ClusterCallOptions>;

/** Returns the directors' job service as the handles of jobs use it. Its `wait` takes exactly one job. */
export function directorsOf(client: Caller<ClusterCallOptions>): JobServiceClient {
  const unary: typeof client.unary = (method, input, options) => client.unary(method, input, options).catch(explain);
  // The service has only unary methods.
  return serviceClient(SERVICE, { unary } as typeof client);
}

function explain(error: unknown): never {
  throw explainOldDirector(error);
}

const SERVICE: typeof JobService = {
  ...JobService,
  methods: {
    ...JobService.methods,
    wait: { ...JobService.methods.wait, isSharedPoll: true },
    // A cancelled handler must be able to cancel the jobs that it has submitted.
    change: { ...JobService.methods.change, isCleanup: true },
  },
};
