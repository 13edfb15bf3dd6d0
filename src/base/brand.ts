/**
 * Branded primitive types: a `NodeId` is a string at run time, yet the compiler rejects a plain string where
 * one is expected. Check outside input with the constructors (`nodeId`, `logIndex`). Cast only values that are known to
 * be valid.
 *
 * The key is a string and not a unique symbol, because declaration files cannot name the symbol where a branded type
 * is inferred.
 */
export type Brand<T, Name extends string> = T & { readonly __brand: Name };
