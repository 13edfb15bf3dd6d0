import { messageOf } from '../../../src/base/index.js';
import { DirectorJobs } from '../../../src/director/jobs.js';
import { type Director, RpcError } from '../../../src/index.js';
import type { JobRequest } from '../../../src/jobs/protocol/index.js';
import { replace } from '../mutation.js';

/** Delivers the held requests to a director, in order, and returns the outcome of each: `accepted`, or the message of its error. */
export type Deliver = (director: Director) => Promise<string[]>;

/** While `action` runs, holds the first copy of each write at its director, whose client then sends another. */
export function holdingFirstCopies(action: () => Promise<unknown>): Promise<Deliver> {
  const seen = new Set<string>();
  return holding(action, ({ operation, input }) => {
    const { requestId, id } = input as { readonly requestId?: number; readonly id?: string };
    const key = `${operation} ${requestId} ${id}`;
    const isFirst = !seen.has(key);
    seen.add(key);
    return isFirst;
  });
}

/** While `action` runs, holds the writes that `isHeld` selects. Their clients get an error that leaves the outcome open. */
export async function holding(
  action: () => Promise<unknown>,
  isHeld: (write: JobRequest) => boolean,
): Promise<Deliver> {
  const { request } = DirectorJobs.prototype;
  const held: JobRequest[] = [];
  const restore = replace(
    DirectorJobs.prototype,
    'request',
    function (this: DirectorJobs, ...args: Parameters<typeof request>) {
      if (!WRITES.includes(args[0].operation) || !isHeld(args[0])) return request.apply(this, args);
      held.push(args[0]);
      return Promise.reject(RpcError.of('NO_LEADER', 'the leader has changed', { maybeExecuted: true }));
    },
  );
  await action().finally(restore);
  return async (director) => {
    const { jobs } = Reflect.get(director, 'cluster') as { readonly jobs: DirectorJobs };
    const outcomes: string[] = [];
    for (const write of held) outcomes.push(await jobs.request(write).then(() => 'accepted', messageOf));
    return outcomes;
  };
}

const WRITES = ['submit', 'stage', 'change', 'configure'];
