/** The options that were read through {@link recordReads}, by their full paths: `raft.batch.bytesMax`. */
export type Reads = Set<string>;

/** Returns an object that behaves like `options` and notes in `reads` which of its values are read. */
export function recordReads<T extends object>(options: T, reads: Reads, path = ''): T {
  return new Proxy(options, {
    get(target, key, receiver) {
      const value: unknown = Reflect.get(target, key, receiver);
      if (typeof key === 'symbol') return value;
      const name = path === '' ? key : `${path}.${key}`;
      if (typeof value === 'object' && value !== null) return recordReads(value, reads, name);
      reads.add(name);
      return value;
    },
  });
}
