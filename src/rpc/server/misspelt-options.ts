import { nearest } from '../../base/index.js';
import { INTERNAL_PREFIX, type MethodOptions, methodName, type Service } from '../service.js';

/**
 * Returns a warning for each unknown method option that resembles a known one. Unknown options are not rejected, because
 * applications can add their own for interceptors. Servers check them, so that browsers do not load this code.
 */
export function misspeltOptions({ name, methods }: Service): string[] {
  if (name.startsWith(INTERNAL_PREFIX)) return [];
  return Object.entries(methods).flatMap(([method, { kind, batch, ...options }]) => {
    const known = Object.keys(COMMON_OPTIONS);
    if (kind === 'serverStream') known.push('resume');
    if (kind === 'clientStream') known.push('bufferBytesMax');
    if (batch !== undefined) known.push(...Object.keys(batch));
    return Object.keys(options).flatMap((option) => {
      const meant = known.includes(option) ? undefined : nearest(option, known);
      if (meant === undefined) return [];
      return `option ${JSON.stringify(option)} of ${methodName(name, method)} is ignored; did you mean ${meant}?`;
    });
  });
}

const COMMON_OPTIONS: Record<keyof MethodOptions<unknown, unknown>, true> = {
  idempotent: true,
  shared: true,
  concurrency: true,
  concurrencyPerKey: true,
  loadShedding: true,
  queueTimeoutMs: true,
  compressible: true,
  earlierNames: true,
  input: true,
  output: true,
};
