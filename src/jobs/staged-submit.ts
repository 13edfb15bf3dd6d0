import { randomUUID } from 'node:crypto';
import { isRecord, LIMITS, RpcError } from '../base/index.js';
import type { ClusterCallOptions } from '../rpc/index.js';
import type { JobServiceClient } from './directors.js';
import type { JobSubmission, SubmitReply, SubmitRequest } from './protocol/messages.js';

/** Sends a submit. If it exceeds one message, its jobs are staged at the leader first, so that it still stores all or none. */
export async function submitInParts(
  directors: JobServiceClient,
  request: SubmitRequest,
  options: ClusterCallOptions,
): Promise<SubmitReply> {
  // Encoding hundreds of megabytes, only to find them too large, would take several times their memory.
  const inputBytes = request.jobs.reduce((sum, { input }) => sum + input.length, 0);
  if (inputBytes > LIMITS.messageBytesMax) return await submitStaged(directors, request, options, false);
  try {
    return await directors.submit(request, options);
  } catch (thrown) {
    const { reason, maybeExecuted } = RpcError.from(thrown);
    if (reason !== 'MESSAGE_TOO_LARGE' || request.jobs.length < 2) throw thrown;
    return await submitStaged(directors, request, options, maybeExecuted);
  }
}

async function submitStaged(
  directors: JobServiceClient,
  request: SubmitRequest,
  options: ClusterCallOptions,
  wasMaybeStored: boolean,
): Promise<SubmitReply> {
  const parts = partsOf(request.jobs);
  const upload = randomUUID();
  let maybeExecuted = wasMaybeStored;
  for (let round = 0; round < ROUNDS_MAX; round += 1) {
    try {
      for (const [part, jobs] of parts.entries())
        await directors.stage({ method: request.method, upload, part, jobs }, { signal: options.signal });
    } catch (thrown) {
      throw RpcError.from(thrown).copy({ maybeExecuted });
    }
    try {
      return await directors.submit({ ...request, jobs: { upload, parts: parts.length } }, options);
    } catch (thrown) {
      const error = RpcError.from(thrown);
      const lacksPart = isRecord(error.details) && error.details.upload === upload;
      if (!lacksPart) throw maybeExecuted ? error.asMaybeExecuted() : thrown;
      maybeExecuted ||= error.maybeExecuted;
    }
  }
  throw RpcError.of('NO_LEADER', 'no director has led for long enough to receive all the jobs', { maybeExecuted });
}

/** No part has more input than a single job may have. */
function partsOf(jobs: readonly JobSubmission[]): JobSubmission[][] {
  const parts: JobSubmission[][] = [];
  let freeBytes = 0;
  for (const job of jobs) {
    if (job.input.length > freeBytes) {
      parts.push([]);
      freeBytes = LIMITS.jobMessageBytesMax;
    }
    parts.at(-1)?.push(job);
    freeBytes -= job.input.length;
  }
  return parts;
}

const ROUNDS_MAX = 3;
