/** A set of names in groups. Its entries are pairs such as `['flags of flotilla up', '--watch']`. */
export class Names {
  #groups = new Map();

  constructor(entries) {
    for (const [group, name] of entries) this.#groups.getOrInsert(group, new Set()).add(name);
  }

  /** Reads what `toString` writes. */
  static parse(text) {
    const lines = [...text.matchAll(/^(.+?): (.+)$/gm)];
    return new Names(lines.flatMap(([, group, names]) => names.split(' ').map((name) => [group, name])));
  }

  has(group, name) {
    return this.hasGroup(group) && this.#groups.get(group).has(name);
  }

  hasGroup(group) {
    return this.#groups.has(group);
  }

  *[Symbol.iterator]() {
    for (const [group, names] of this.#groups) for (const name of names) yield [group, name];
  }

  /** One sorted line per group. */
  toString() {
    const lines = [...this.#groups].map(([group, names]) => `${group}: ${[...names].sort().join(' ')}`);
    return lines.sort().join('\n');
  }
}
