import { Checkpoint, isObject } from './checkpoint.js';
import { decodeState } from './store.js';

/** A state that is being saved. */
export interface NextState {
  readonly value: unknown;
  /** `undefined` deletes the stored state. */
  readonly stored: Uint8Array | undefined;
}

/** The state of an activation. What a call changes in place is committed when it saves or succeeds, and undone otherwise. */
export class ActorState {
  /** The live value, which handlers may change in place. */
  value: unknown = undefined;
  /** Whether a call that may change the state is running. */
  private isOpen = false;
  /** Whether the value has objects that the running call brought along, and that other code may change later. */
  private hasBorrowed = false;
  /** Set while streams refer to the live value. The checkpoint exists while only `stream` can have changed it. */
  private loan: { readonly stream: object; checkpoint: Checkpoint | undefined } | undefined = undefined;
  /** The committed state. It is recorded on demand, because that takes time in proportion to its size. */
  private checkpoint: Pick<Checkpoint, 'restore' | 'copy'> | undefined = undefined;
  private sharedCopy: unknown = undefined;

  begin(): void {
    this.discardCheckpoint();
    this.isOpen = true;
  }

  /** The value for the running call. */
  read(): unknown {
    if (!this.isOpen || !isObject(this.value)) return this.value;
    if (this.loan !== undefined) this.detach();
    this.checkpoint ??= new Checkpoint(this.value);
    return this.value;
  }

  /** The value for a stream. Between calls it is the live one, because streams written for 0.3.0 change it in place. */
  lend(stream: object, isFirstRead: boolean): unknown {
    if (this.isOpen) return this.committed();
    if (this.loan === undefined || isFirstRead) {
      this.discardCheckpoint();
      this.loan = { stream, checkpoint: new Checkpoint(this.value) };
    } else if (this.loan.stream !== stream) this.loan.checkpoint = undefined;
    return this.value;
  }

  /** Undoes the changes in place of a stream that has failed, unless others have used the value since. */
  endLoan(stream: object, hasFailed: boolean): void {
    if (this.loan?.stream !== stream) return;
    if (hasFailed) this.loan.checkpoint?.restore();
    this.loan.checkpoint = undefined;
    if (!this.isOpen) this.discardCheckpoint();
  }

  /** A copy of the committed state that nobody else has. */
  copy(): unknown {
    return (this.checkpoint ?? new Checkpoint(this.value)).copy();
  }

  replace(value: unknown): void {
    this.read();
    if (this.isOpen) this.checkpoint ??= new Checkpoint(this.value);
    this.value = value;
  }

  /** A copy of the committed state, which all streams share. */
  committed(): unknown {
    this.checkpoint ??= new Checkpoint(this.value);
    this.sharedCopy ??= this.checkpoint.copy();
    return this.sharedCopy;
  }

  /** Returns `saved` as a reload would. */
  prepare(saved: unknown, stored: Uint8Array): NextState {
    if (!isObject(saved)) return { value: saved, stored };
    const own = new Checkpoint(this.read());
    const value = own.adopt(saved, decodeState(stored).state);
    this.hasBorrowed ||= own.hasBorrowed;
    return { value, stored };
  }

  onSaved({ value, stored }: NextState): void {
    this.discardCheckpoint();
    this.value = value;
    this.loan = undefined;
    if (stored === undefined || !this.isOpen) return;
    const decode = (): unknown => decodeState(stored).state;
    this.checkpoint = { restore: decode, copy: decode };
  }

  end(hasFailed: boolean): void {
    const undone = hasFailed && this.isOpen ? this.checkpoint : undefined;
    if (undone !== undefined) this.value = undone.restore();
    // Other branches of a failed handler may still be running.
    if (undone !== undefined || this.hasBorrowed) this.detach();
    if (this.isOpen) this.discardCheckpoint();
    this.isOpen = false;
  }

  /** Continues with a copy, which no earlier reference reaches. */
  private detach(): void {
    this.value = new Checkpoint(this.value).copy();
    this.hasBorrowed = false;
    this.loan = undefined;
    this.discardCheckpoint();
  }

  private discardCheckpoint(): void {
    this.checkpoint = undefined;
    this.sharedCopy = undefined;
  }
}
