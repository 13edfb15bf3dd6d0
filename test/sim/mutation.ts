/** A known bug, which a simulation must detect when it is reintroduced. */
export interface Mutant {
  readonly name: string;
  /** Matches the message of the invariant that the bug violates. No other failure is a detection. */
  readonly breaks: RegExp;
  /** Reintroduces the bug with {@link replace} or {@link replaceGetter}. Returns a function that removes it. */
  install(): () => void;
}

/** What replacements have thrown in the current run. The product may catch a crash, and then violate the expected invariant. */
const crashes: Error[] = [];

/**
 * Runs a simulation with a mutant installed. Returns the message of its failure, or `undefined` if it passes.
 *
 * @throws Error if the mutant or the simulation crashes, for example with a `TypeError`
 */
export async function violationOf(mutant: Mutant, simulate: () => Promise<unknown>): Promise<string | undefined> {
  crashes.length = 0;
  let violation: string | undefined;
  const restore = mutant.install();
  try {
    await simulate();
  } catch (error) {
    recordIfCrash(error);
    violation = String(error);
  } finally {
    restore();
  }
  const [cause] = crashes;
  if (cause !== undefined) throw new Error(`the mutant "${mutant.name}" crashes with ${cause}`, { cause });
  return violation;
}

type Method = (...values: never[]) => unknown;

/** Replaces a method, also a private one. Returns a function that restores it. */
export function replace(target: object, name: string, method: Method): () => void {
  return redefine(target, name, { value: recordingCrashes(method) });
}

/** Like {@link replace}, for a getter. */
export function replaceGetter(target: object, name: string, get: () => unknown): () => void {
  return redefine(target, name, { get: recordingCrashes(get) });
}

function redefine(target: object, name: string, changed: PropertyDescriptor): () => void {
  const original = Object.getOwnPropertyDescriptor(target, name);
  if (original === undefined) throw new Error(`there is no ${name} any more: adapt the mutant`);
  Object.defineProperty(target, name, changed);
  return () => void Object.defineProperty(target, name, original);
}

function recordingCrashes(method: Method): Method {
  return function recording(this: unknown, ...values) {
    try {
      const result = method.apply(this, values);
      // The caller gets the original promise, because a chained one would change the order of events.
      if (result instanceof Promise) result.catch(recordIfCrash);
      return result;
    } catch (error) {
      recordIfCrash(error);
      throw error;
    }
  };
}

function recordIfCrash(error: unknown): void {
  if (error instanceof TypeError || error instanceof ReferenceError || error instanceof RangeError) crashes.push(error);
}
