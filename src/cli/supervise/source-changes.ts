import { createHash } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { systemCode } from '../failure.js';

/** Tells edits from the code that a module writes whenever it is loaded. Reloading for that code would never end. */
export class SourceChanges {
  /** The files whose events are still to be judged. */
  private readonly written = new Set<string>();
  /** Files that are not temporary. */
  private readonly known = new Set<string>();
  /** Files whose content may differ after each load, for example by a timestamp. */
  private readonly generated = new Set<string>();
  /** The content of each file after its last event. */
  private readonly digests = new Map<string, string>();
  /** Whether an event has come while nothing was loading, so that loading cannot be its cause. */
  private isEdited = false;

  /** Whether {@link take} has left files to judge after the current load. */
  get isPending(): boolean {
    return this.written.size > 0;
  }

  addExisting(file: string, isWrittenByFirstLoad: boolean): void {
    this.known.add(file);
    if (isWrittenByFirstLoad) this.generated.add(file);
  }

  onWritten(file: string, isLoading: boolean): void {
    this.written.add(file);
    this.isEdited ||= !isLoading;
  }

  /** Returns whether the events so far require a reload. */
  take(isLoading: boolean): boolean {
    let hasChanged = this.isEdited;
    if (this.isEdited) this.forgetBuildOutput();
    this.isEdited = false;
    for (const file of this.written) {
      const mayBeTemporary = !this.known.has(file);
      if (mayBeTemporary && isLoading) continue;
      this.written.delete(file);
      if (mayBeTemporary && !existsSync(file)) continue;
      const digest = digestOf(file);
      hasChanged ||= digest !== this.digests.get(file) && !this.generated.has(file);
      this.digests.set(file, digest);
      this.known.add(file);
    }
    return hasChanged;
  }

  /** A compiler may have run during the first load. Unlike generated code, its files were not written again by the workers. */
  private forgetBuildOutput(): void {
    for (const file of this.generated) if (!this.digests.has(file)) this.generated.delete(file);
  }
}

function digestOf(file: string): string {
  try {
    return createHash('sha256').update(readFileSync(file)).digest('hex');
  } catch (error) {
    return systemCode(error);
  }
}
