/**
 * Makes `instanceof type` accept the instances of the same class in every copy of this package. A process has several copies
 * in a monorepo, or when services bring their own. `instanceof` with a subclass keeps its usual meaning.
 *
 * @param name identifies the class in all versions, so it never changes
 */
export function brandClass(type: { readonly prototype: object }, name: string): void {
  const brand = Symbol.for(`flotilla-rpc.${name}`);
  Object.defineProperty(type.prototype, brand, { value: true });
  Object.defineProperty(type, Symbol.hasInstance, {
    value(this: unknown, value: unknown): boolean {
      if (this !== type) return Function.prototype[Symbol.hasInstance].call(this, value);
      return typeof value === 'object' && value !== null && brand in value;
    },
  });
}
