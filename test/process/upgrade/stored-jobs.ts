/** Jobs in every state: an earlier release stores them, and this version finishes them. */
import { deepStrictEqual, rejects, strictEqual } from 'node:assert';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import type { ClusterClient } from '../../../src/index.js';
import type { Job, Jobs } from '../../../src/jobs/index.js';
import { importJobs, type Part } from './application.js';

/** Large enough for a separate key. */
const LARGE_TEXT = 'large'.repeat(200);
/** The jobs that wait for this file, or fail without it, can finish only after the upgrade. */
const UPGRADED = 'upgraded';
const METHODS: readonly Part['method'][] = ['parts.safe', 'parts.once', 'added.part'];

export class StoredJobs {
  private readonly jobs: Jobs;

  private constructor(jobs: Jobs) {
    this.jobs = jobs;
  }

  static async of(client: ClusterClient): Promise<StoredJobs> {
    return new StoredJobs((await importJobs()).jobs(client));
  }

  async storeSingleJobs(): Promise<void> {
    await (await this.submit(safe('succeeded'))).result();
    await rejects((await this.submit(safe('failed', { needs: UPGRADED }))).result(), /is missing/);
    await this.submit(safe('waiting', { method: 'added.part', text: LARGE_TEXT }));
    await this.submit(safe('delayed'), { delayMs: 86_400_000 });
    await (await this.submit(safe('cancelled'), { delayMs: 86_400_000 })).cancel();
    await this.runUntil(safe('running', { waitsFor: UPGRADED }), 'running');
  }

  async finishSingleJobs(dir: string): Promise<void> {
    writeFileSync(join(dir, UPGRADED), '');
    strictEqual(await this.job('waiting', 'added.part').result(), LARGE_TEXT);
    strictEqual((await this.job('delayed').status())?.state, 'delayed');
    await this.job('delayed').cancel();
    for (const id of ['failed', 'delayed', 'cancelled']) await this.job(id).retry();
    for (const id of ['succeeded', 'failed', 'delayed', 'cancelled', 'running']) {
      strictEqual(await this.job(id).result(), id);
    }
    strictEqual((await this.submit(safe('succeeded'))).isDuplicate, true);
  }

  async storeFamilies(): Promise<void> {
    const shared = safe('shared', { waitsFor: UPGRADED });
    const middle = safe('middle', { children: [once('second'), shared, once('last')] });
    await this.runUntil(safe('parent', { children: [once('first'), middle] }), 'shared');
    const endless = safe('endless', { waitsFor: 'nothing' });
    await this.runUntil(safe('unwanted', { children: [safe('between', { children: [endless] })] }), 'endless');
    const order = safe('order', { children: [once('paid'), safe('shipped', { needs: UPGRADED })] });
    await rejects((await this.submit(order)).result(), /is missing/);
    await (await this.submit(safe('done', { children: [safe('draft')] }))).result();
  }

  /** Call {@link finishSingleJobs} first. */
  async finishFamilies(): Promise<void> {
    await this.job('unwanted').cancel();
    await rejects(this.job('endless').result());
    strictEqual((await this.job('endless').status())?.state, 'cancelled');
    await this.job('order').retry();
    const results = await Promise.all(['parent', 'order', 'done'].map((id) => this.job(id).result()));
    deepStrictEqual(results, ['parent first middle second shared last', 'order paid shipped', 'done draft']);

    // A family that has succeeded is submitted again, with the same ids and another input.
    await this.job('done').remove();
    const corrected = await this.submit(safe('done', { children: [safe('draft', { text: 'corrected' })] }));
    strictEqual(await corrected.result(), 'done corrected');
  }

  /** Everything about the jobs that a restart of their attempts leaves unchanged. */
  async contents(): Promise<object[]> {
    const contents: object[] = [];
    for (const method of METHODS) {
      const ids = (await this.jobs.method(method).list()).map(({ id }) => id);
      for (const id of ids.sort()) {
        const { state, submitter, submittedAtMs, parent, result, error } = (await this.job(id, method).status())!;
        const outcome = ['succeeded', 'failed', 'cancelled'].includes(state) && { state, result, code: error?.code };
        contents.push({ method, id, submitter, submittedAtMs, parent, outcome });
      }
    }
    return contents;
  }

  private job(id: string, method: Part['method'] = 'parts.safe'): Job {
    return this.jobs.method(method).get(id);
  }

  private submit(part: Part, options: { readonly delayMs?: number } = {}): Promise<Job> {
    return this.jobs.method(part.method)(part, { id: part.id, ...options });
  }

  /** Submits a root, and waits until the job `id` runs. Fails if the root does. */
  private async runUntil(root: Part, id: string): Promise<void> {
    const job = await this.submit(root);
    while ((await this.job(id).status())?.state !== 'running') {
      strictEqual((await job.status())?.error?.message, undefined);
      await setTimeout(50);
    }
  }
}

function safe(id: string, rest?: Partial<Part>): Part {
  return { method: 'parts.safe', id, text: id, ...rest };
}

function once(id: string): Part {
  return safe(id, { method: 'parts.once' });
}
