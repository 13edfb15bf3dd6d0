import type { ActorMethod, ActorSettings } from '../api.js';
import { decodeState } from '../store.js';
import { Adoption } from './adoption.js';
import { Checkpoint } from './checkpoint.js';
import { isObject } from './contents.js';
import { trackInitial, trackSaved } from './sharing.js';
import type { StateWarnings } from './warnings.js';

/** A state that is being saved. */
export interface NextState {
  readonly value: unknown;
  /** `undefined` deletes the stored state. */
  readonly stored: Uint8Array | undefined;
  /** What the call returns to if it fails after this save. */
  readonly checkpoint?: Checkpoint | undefined;
}

/** What the states of one actor type share. */
export interface StateHost {
  readonly settings: Pick<ActorSettings, 'name' | 'state' | 'copyState'>;
  readonly warnings: StateWarnings;
}

/** The state of an activation. What a call changes in place is committed when it saves or succeeds, and undone otherwise. */
export class ActorState {
  /** The live value, which handlers may change in place. */
  value: unknown = undefined;
  private readonly host: StateHost;
  private readonly key: string;
  /** The method of the running call. */
  private method: ActorMethod | undefined = undefined;
  /** Exists once the running call has saved an object. */
  private adoption: Adoption | undefined = undefined;
  /** Set while streams refer to the live value. The checkpoint exists until a call or another stream uses the value. */
  private loan: { readonly stream: object; checkpoint: Checkpoint | undefined } | undefined = undefined;
  /** The committed state, which is recorded on demand. */
  private checkpoint: Checkpoint | undefined = undefined;
  private sharedCopy: unknown = undefined;

  constructor(host: StateHost, key: string) {
    this.host = host;
    this.key = key;
  }

  /** The same for all activations of an actor. */
  private get actorId(): string {
    return `${this.host.settings.name}/${this.key}`;
  }

  /** Whether references into the state end when a call fails or follows a stream. */
  get isIsolated(): boolean {
    return this.host.settings.copyState === 'always';
  }

  /** Returns the value of an actor that has no stored state. */
  createInitial(): unknown {
    const value = this.host.settings.state(this.key);
    if (isObject(value)) trackInitial(value, this.actorId, this.host.warnings);
    return value;
  }

  begin(method: ActorMethod): void {
    this.method = method;
    if (method.changes !== 'none') this.discardCheckpoint();
  }

  /** The value for the running call, or for a timer between calls. */
  read(): unknown {
    // A stream that fails later must not undo all that the timer has done since it opened.
    if (this.method === undefined && !this.isIsolated) this.commitLoan();
    if (this.method === undefined || this.method.changes === 'none' || !isObject(this.value)) return this.value;
    if (this.loan !== undefined && this.isIsolated) this.detach();
    this.recallLoan();
    if (this.isUndoable) this.checkpoint ??= this.takeCheckpoint();
    return this.value;
  }

  /** The value for a stream. Between calls it is the live one, so that a stream can change it in place. */
  lend(stream: object, { changes }: ActorMethod, isFirstRead: boolean): unknown {
    if (this.isUndoable) return this.committed();
    if (this.loan === undefined || isFirstRead) {
      this.discardCheckpoint();
      this.recallLoan();
      const isUndoable = changes === 'undone' && this.method?.changes !== 'kept';
      this.loan = { stream, checkpoint: isUndoable ? this.takeCheckpoint() : undefined };
    } else if (this.loan.stream !== stream) this.commitLoan();
    return this.value;
  }

  /** Undoes the changes in place of a stream that has failed, unless others have used the value since. */
  endLoan(stream: object, method: ActorMethod, hasFailed: boolean): void {
    if (this.loan?.stream !== stream) return;
    if (hasFailed && this.loan.checkpoint !== undefined) this.undo(this.loan.checkpoint, method);
    this.commitLoan();
    if (!this.isUndoable) this.discardCheckpoint();
  }

  /** A copy of the committed state that nobody else has. */
  copy(): unknown {
    return (this.checkpoint ?? new Checkpoint(this.value)).copy();
  }

  replace(value: unknown): void {
    this.read();
    this.recallLoan();
    if (this.isUndoable) this.checkpoint ??= new Checkpoint(this.value);
    this.value = value;
  }

  /** A copy of the committed state, which all streams share. */
  committed(): unknown {
    if (this.host.settings.copyState === 'never') return this.value;
    this.checkpoint ??= new Checkpoint(this.value);
    this.sharedCopy ??= this.checkpoint.copy(this.adoption?.storedForms);
    return this.sharedCopy;
  }

  /** Makes {@link committed} include what timers have changed since the last call. */
  refresh(): void {
    if (!this.isUndoable && this.checkpoint?.isCurrent() === false) this.discardCheckpoint();
  }

  prepare(saved: unknown, stored: Uint8Array): NextState {
    if (!isObject(saved)) return { value: saved, stored };
    this.adoption ??= new Adoption(!this.isIsolated);
    const value =
      this.host.settings.copyState === 'never'
        ? saved
        : this.adoption.adopt(new Checkpoint(this.read()), saved, decodeState(stored).state);
    const instances = this.adoption.takeInstances();
    if (instances !== undefined) trackSaved(instances, this.actorId, this.host.warnings);
    // Not lazy, because the handler already has references to objects behind barriers.
    return { value, stored, checkpoint: this.isUndoable ? new Checkpoint(value) : undefined };
  }

  onSaved({ value, checkpoint }: NextState): void {
    this.release();
    this.value = value;
    this.checkpoint = checkpoint;
    this.adoption?.onSaved();
    for (const className of this.adoption?.classNames ?? []) this.host.warnings.onInstanceSaved(className);
  }

  end(hasFailed: boolean): void {
    const { method, adoption, host } = this;
    if (method === undefined) return;
    const checkpoint = this.isUndoable ? this.checkpoint : undefined;
    if (checkpoint !== undefined && adoption === undefined && this.sharedCopy === undefined) {
      host.warnings.onCheckpoint(method, checkpoint.cost, this.isIsolated);
    }
    const isUndone = hasFailed && checkpoint !== undefined;
    if (isUndone) this.undo(checkpoint, method);
    else adoption?.updateStoredForms();
    if (method.changes !== 'none' || adoption !== undefined) this.discardCheckpoint();
    this.method = undefined;
    this.adoption = undefined;
    if ((isUndone && this.isIsolated) || adoption?.hasBorrowed) this.detach(adoption?.storedForms);
    else if (adoption !== undefined) this.value = adoption.applyStoredForms(this.value);
  }

  /** Closes all checkpoints. */
  release(): void {
    this.discardCheckpoint();
    this.recallLoan();
  }

  /** Whether a call is running whose changes are undone if it fails. */
  private get isUndoable(): boolean {
    return this.method?.changes === 'undone';
  }

  private undo(checkpoint: Checkpoint, method: ActorMethod): void {
    const earlier = checkpoint.canRestoreInPlace() ? checkpoint.root : checkpoint.copy();
    if (checkpoint.restore() || !Object.is(this.value, checkpoint.root)) this.host.warnings.onUndone(method);
    this.value = earlier;
  }

  private takeCheckpoint(): Checkpoint {
    return new Checkpoint(this.value, this.isIsolated ? 'eager' : 'lazy');
  }

  /** Continues with a copy, which no earlier reference reaches. */
  private detach(replacements?: ReadonlyMap<object, unknown>): void {
    this.release();
    this.value = new Checkpoint(this.value).copy(replacements);
  }

  private commitLoan(): void {
    if (this.loan === undefined) return;
    this.loan.checkpoint?.close();
    this.loan.checkpoint = undefined;
  }

  private recallLoan(): void {
    this.commitLoan();
    this.loan = undefined;
  }

  private discardCheckpoint(): void {
    this.checkpoint?.close();
    this.checkpoint = undefined;
    this.sharedCopy = undefined;
  }
}
