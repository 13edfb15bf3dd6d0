import { errorFields, pause } from '../base/index.js';
import type { Metric } from '../observability/index.js';
import type { Implementation } from '../rpc/index.js';
import { type Attachment, isAttached, type WorkerHost } from './attachment.js';

/** The attachments of one worker. */
export class Attachments {
  /** The services of the worker, with the handlers of their attachments. */
  readonly services: readonly Implementation[];
  private readonly host: WorkerHost;
  private readonly all: Attachment[] = [];
  private beforeDraining: Promise<unknown> | undefined;
  private draining: readonly Promise<void>[] | undefined;
  private closing: Promise<unknown> | undefined;

  constructor(services: readonly Implementation[], host: WorkerHost) {
    this.host = host;
    this.services = services.flatMap((implementation) => {
      if (!isAttached(implementation)) return implementation;
      const attachment = implementation.attach(host);
      this.all.push(attachment);
      const served = { service: implementation.service, handlers: attachment.handlers ?? implementation.handlers };
      return attachment.internalService === undefined ? served : [served, attachment.internalService];
    });
  }

  get isEmpty(): boolean {
    return this.all.length === 0;
  }

  get preparations(): (() => Promise<void>)[] {
    return this.all.flatMap((attachment) => attachment.prepare?.bind(attachment) ?? []);
  }

  metrics(): Metric[] {
    return this.all.flatMap((attachment) => attachment.metrics?.() ?? []);
  }

  notReady(): string | undefined {
    return this.all.map((attachment) => attachment.notReady?.()).find((reason) => reason !== undefined);
  }

  start(): void {
    for (const attachment of this.all) attachment.start();
  }

  onReadinessChange(): void {
    for (const attachment of this.all) attachment.onReadinessChange?.();
  }

  async ready(): Promise<void> {
    await Promise.all(this.all.map(({ verified }) => verified));
    await this.settle(
      this.all.flatMap((attachment) => attachment.ready?.() ?? []),
      READY_MS,
    );
  }

  /** Begins to drain all attachments. Resolves when the worker may stop accepting calls. */
  async beginDrain(timeoutMs: number, onHandover: () => void): Promise<void> {
    const report = (err: unknown): void => this.host.logger.error(errorFields(err), 'draining a service failed');
    const endMs = this.host.clock.nowMs() + timeoutMs;
    this.beforeDraining ??= Promise.all(this.all.map((each) => each.beforeDrain?.(timeoutMs / 2).catch(report)));
    await this.beforeDraining;
    const leftMs = Math.max(0, endMs - this.host.clock.nowMs());
    onHandover();
    this.draining ??= this.all.map((attachment) => attachment.drain(leftMs).catch(report));
    const serving = this.draining.filter((_, index) => this.all[index]?.servesWhileDraining === true);
    await this.settle(serving, leftMs / 2);
  }

  /** Resolves to whether all attachments have drained within `timeoutMs`. */
  drained(timeoutMs: number): Promise<boolean> {
    return this.settle(this.draining ?? [], timeoutMs);
  }

  onCallsEnded(): void {
    for (const attachment of this.all) attachment.onCallsEnded?.();
  }

  /** Idempotent. */
  async close(): Promise<void> {
    this.closing ??= Promise.all(this.all.map((attachment) => attachment.close()));
    await this.closing;
  }

  private async settle(waits: readonly Promise<void>[], timeoutMs: number): Promise<boolean> {
    const waiting = new AbortController();
    const late = pause(this.host.clock, Math.max(0, timeoutMs), waiting.signal).then(() => false);
    const isInTime = await Promise.race([Promise.all(waits).then(() => true), late]);
    waiting.abort();
    return isInTime;
  }
}

const READY_MS = 2_000;
