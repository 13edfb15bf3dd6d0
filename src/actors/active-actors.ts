import type { Activation } from './activation.js';

/** The active actors of one type on one worker, by the certificate whose call activated them. */
export class ActiveActors {
  size = 0;
  /** No set is empty. */
  private readonly byCertificate = new Map<string, Set<Activation>>();

  add(actor: Activation): void {
    this.size += 1;
    this.byCertificate.getOrInsertComputed(actor.activatedBy, () => new Set()).add(actor);
  }

  delete(actor: Activation): void {
    const actors = this.byCertificate.get(actor.activatedBy);
    if (actors?.delete(actor) === true) this.size -= 1;
    if (actors?.size === 0) this.byCertificate.delete(actor.activatedBy);
  }

  /** Deactivates the oldest idle actor of the certificate that has the most, unless `certificate` has its share. */
  makeRoomFor(certificate: string): boolean {
    let largest = new Set<Activation>();
    for (const actors of this.byCertificate.values()) if (actors.size > largest.size) largest = actors;
    if (largest.size <= (this.byCertificate.get(certificate)?.size ?? 0) + 1) return false;
    for (const actor of largest) {
      if (!actor.isIdle) continue;
      actor.deactivate('it was idle, and the worker is at actorsMax');
      return true;
    }
    return false;
  }
}
