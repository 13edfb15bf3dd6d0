/**
 * The listeners of one event. As with `EventTarget`, a listener added during an emit is first called on the next one,
 * and a listener removed during an emit is not called.
 */
export class Listeners<Args extends readonly unknown[] = []> {
  private readonly all = new Set<(...args: Args) => void>();

  /** Returns a function that removes the listener. */
  add(listener: (...args: Args) => void): () => void {
    this.all.add(listener);
    return () => this.all.delete(listener);
  }

  /** Calls all listeners. Exceptions propagate. */
  emit(...args: Args): void {
    for (const listener of [...this.all]) if (this.all.has(listener)) listener(...args);
  }

  clear(): void {
    this.all.clear();
  }
}
