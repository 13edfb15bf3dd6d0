/**
 * What both sides of a compact watch share. A record is a row without field names. Its methods, tags and status are sent
 * once per watch and then referred to by their index in a table. The book's wire reference specifies the format.
 */

/** The first element of a change. */
export const CHANGE_KIND = { put: 0, status: 1, removed: 2 } as const;

/** A removal has an index into this list. */
export const REMOVAL_CAUSES = ['deregistered', 'expired', 'replaced'] as const;

/** Bounds a table of shared values. Both sides apply the same rule, so indexes need not be sent with new values. */
export class TableSpace {
  private count = 0;
  private used = 0;

  /** Returns the index of a new list or map, as it is on the wire. At index 0, all earlier values are discarded. */
  allocate(value: object): number {
    const size = Math.max(VALUE_SIZE_MIN, Array.isArray(value) ? value.length : Object.keys(value).length);
    if (this.used + size > TABLE_SIZE_MAX) {
      this.count = 0;
      this.used = 0;
    }
    this.used += size;
    this.count += 1;
    return this.count - 1;
  }
}

/** These numbers are part of the wire format. */
const VALUE_SIZE_MIN = 16;
const TABLE_SIZE_MAX = 16_384;
