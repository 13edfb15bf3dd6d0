import { isDate, shallowCopy } from '../../base/index.js';
import { isTypedArray } from '../wire/marks.js';

/**
 * Copies plain data, and subtracts its approximate size from `budget`. If that becomes negative, the result is not a complete
 * copy. A class instance exceeds any budget, because its copy would lack its private fields.
 */
export function copyWithin(budget: { bytes: number }, value: unknown): unknown {
  if (typeof value === 'string') budget.bytes -= value.length;
  if (typeof value !== 'object' || value === null) return value;
  const prototype: object | null = Object.getPrototypeOf(value);
  const isPlain = prototype === null || prototype === Array.prototype || Object.getPrototypeOf(prototype) === null;
  if (isDate(value)) return structuredClone(value);
  if (isTypedArray(value)) {
    budget.bytes -= value.byteLength;
    return budget.bytes < 0 ? value : Uint8Array.prototype.slice.call(value);
  }
  budget.bytes -= isPlain ? ENTRY_BYTES : Number.POSITIVE_INFINITY;
  if (budget.bytes < 0) return value;
  if (Array.isArray(value)) {
    budget.bytes -= value.length * ENTRY_BYTES;
    return budget.bytes < 0 ? value : value.map((item) => copyWithin(budget, item));
  }
  const keys = Object.keys(value);
  budget.bytes -= keys.length * ENTRY_BYTES;
  if (budget.bytes < 0) return value;
  const copy: Record<string, unknown> = Object.setPrototypeOf(shallowCopy(value, keys), prototype);
  for (const key of keys) copy[key] = copyWithin(budget, copy[key]);
  return copy;
}

/** For an object, and for each of its entries. It also bounds the depth of a cyclic value. */
const ENTRY_BYTES = 32;
