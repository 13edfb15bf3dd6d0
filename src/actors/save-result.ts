/** The promise of a save, which records whether the handler has asked for its outcome. `await` calls the `then` of a subclass. */
export class SaveResult extends Promise<void> {
  isObserved = false;

  static of(saving: Promise<void>): SaveResult {
    const result = new SaveResult((resolve, reject) => void saving.then(resolve, reject));
    // A rejection that the handler ignores fails its call, and must not end the process.
    result.catch(() => undefined);
    result.isObserved = false;
    return result;
  }

  // biome-ignore lint/suspicious/noThenProperty: this is a promise
  override then<Value = void, Fallback = never>(
    ...callbacks: Parameters<typeof Promise.prototype.then<Value, Fallback>>
  ): Promise<Value | Fallback> {
    this.isObserved = true;
    return super.then(...callbacks);
  }
}
