import type { Logger } from '../../base/index.js';
import type { ActorMethod } from '../api.js';

/** Logs the effects on an actor type's state that its author may not expect, each once per method or class. */
export class StateWarnings {
  private readonly logger: Logger;
  private readonly type: string;
  private readonly logged = new Set<string>();

  constructor(logger: Logger, type: string) {
    this.logger = logger;
    this.type = type;
  }

  onUndone({ name }: ActorMethod): void {
    this.warnOnce(
      `undone ${name}`,
      { method: name },
      "a failed call's changes to the actor's state were undone; to keep them, save before throwing or list the method in implementActor's keepChanges",
    );
  }

  /**
   * @param values the number of values that a call without a save has recorded
   * @param isWhole whether checkpoints ignore read barriers
   */
  onCheckpoint({ name }: ActorMethod, values: number, isWhole: boolean): void {
    if (values < COSTLY_VALUES) return;
    const remedy = isWhole ? "remove copyState: 'always'" : 'use a Map for look-ups';
    this.warnOnce(
      `costly ${name}`,
      { method: name, values },
      `a call copied a large part of the actor's state in case it fails; ${remedy}, or list the method in implementActor's readOnly or keepChanges`,
    );
  }

  onInstanceSaved(className: string): void {
    this.warnOnce(
      `instance ${className}`,
      { class: className },
      "an actor's saved state has a class instance, whose methods and private fields will not survive a reload",
    );
  }

  onInstanceShared(instance: object): void {
    const className = instance.constructor?.name;
    this.warnOnce(
      `shared ${className}`,
      { class: className },
      "several actors share a saved class instance or an object inside it, so one actor's changes affect the others; create these objects for each actor, or set implementActor's copyState: 'always' to save copies",
    );
  }

  private warnOnce(id: string, fields: object, message: string): void {
    if (this.logged.has(id)) return;
    this.logged.add(id);
    this.logger.warn({ type: this.type, ...fields }, message);
  }
}

/** Recording this many values takes about a millisecond. */
const COSTLY_VALUES = 10_000;
