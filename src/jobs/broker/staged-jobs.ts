import { type Clock, LIMITS, RpcError, type Timer } from '../../base/index.js';
import type { CallPeer } from '../../rpc/index.js';
import type { JobSubmission, StagedRef, StageRequest } from '../protocol/messages.js';
import type { JobQuota } from './job-quota.js';
import { nameOf } from './record.js';

/** Holds the parts of submits that exceed one message, so that all their jobs are admitted together. They count against their submitter's share. */
export class StagedJobs {
  private readonly clock: Clock;
  private readonly quota: JobQuota;
  private readonly uploads = new Map<string, Upload>();

  constructor(clock: Clock, quota: JobQuota) {
    this.clock = clock;
    this.quota = quota;
  }

  /** @throws RpcError `JOBS_FULL`, after which the earlier parts are gone too */
  add({ upload: id, part, jobs }: StageRequest, peer: CallPeer): void {
    const { parts, bytes: before } = this.release(id, peer) ?? { parts: new Map<number, Part>(), bytes: 0 };
    const bytes = before - memoryOf(parts.get(part) ?? []) + memoryOf(jobs);
    parts.set(part, jobs);
    // Only a worker's jobs can be children, which get a larger share. The submit is checked again.
    this.quota.checkSubmit([nameOf(peer)], bytes, peer.role === 'worker');
    this.quota.countStaged(nameOf(peer), bytes);
    const expiry = this.clock.setTimer(IDLE_MS_MAX, () => this.release(id, peer), { unref: true });
    this.uploads.set(keyOf(id, peer), { parts, bytes, expiry });
  }

  /** @throws RpcError `JOB_UNKNOWN` if a part is missing, for example because it went to an earlier leader */
  jobsOf({ upload: id, parts: count }: StagedRef, peer: CallPeer): JobSubmission[] {
    const jobs: JobSubmission[] = [];
    for (let at = 0; at < count; at += 1) {
      const part = this.uploads.get(keyOf(id, peer))?.parts.get(at);
      if (part === undefined)
        throw RpcError.of('JOB_UNKNOWN', 'the leader lacks a part of the submit', { details: { upload: id } });
      jobs.push(...part);
      if (jobs.length > LIMITS.jobsPerRequestMax)
        throw RpcError.of('INPUT_INVALID', `a submit can have ${LIMITS.jobsPerRequestMax} jobs`);
    }
    return jobs;
  }

  /** Forgets an upload, and returns it. */
  release(id: string, peer: CallPeer): Upload | undefined {
    const upload = this.uploads.get(keyOf(id, peer));
    if (upload === undefined) return undefined;
    this.uploads.delete(keyOf(id, peer));
    upload.expiry.cancel();
    this.quota.countStaged(nameOf(peer), -upload.bytes);
    return upload;
  }
}

type Part = readonly JobSubmission[];

interface Upload {
  readonly parts: Map<number, Part>;
  readonly bytes: number;
  readonly expiry: Timer;
}

function memoryOf(part: Part): number {
  const fields = part.flatMap(({ input, id, fairnessKey, actorKey, filter }) => [
    input,
    id,
    fairnessKey,
    actorKey,
    filter,
  ]);
  return fields.reduce((sum, field) => sum + (field?.length ?? 0), part.length * JOB_BYTES);
}

function keyOf(id: string, peer: CallPeer): string {
  return `${peer.fingerprint} ${id}`;
}

/** The memory of a job besides its input and text. */
const JOB_BYTES = 512;
/** Longer than a client retries the next part. A slower client starts again. */
const IDLE_MS_MAX = 30_000;
