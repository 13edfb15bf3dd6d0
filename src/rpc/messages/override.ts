type Method = (...args: never[]) => unknown;

/**
 * Replaces a method of one of the application's objects. Unlike a wrapper, this keeps the object's identity, and sees the calls of
 * everyone who has the object. A frozen object stays as it is.
 *
 * @param replace gets the present method, bound to `target`
 */
export function override<Name extends PropertyKey, Target extends Partial<Record<Name, Method>>>(
  target: Target,
  name: Name,
  replace: (method: NonNullable<Target[Name]>) => NonNullable<Target[Name]>,
): void {
  const method = target[name]?.bind(target) as Target[Name];
  if (method === undefined) return;
  Reflect.defineProperty(target, name, { value: replace(method), writable: true, configurable: true });
}
