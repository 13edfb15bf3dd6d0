import { Prng } from '../../../src/base/index.js';

const CHOICES = {
  trigger: ['pause', 'squeeze', 'start', 'leader', 'restart'],
  protocol: ['auto', 'auto', 'quic', 'tcp'],
  quota: ['shared', 'shared', 'directors', 'own'],
  workers: [12, 12, 12, 12, 25, 25, 50, 100],
  headroom: [1.5, 1.5, 2, 3],
} as const;

export interface Scenario {
  readonly seed: number;
  /** See `triggers.ts`. */
  readonly trigger: (typeof CHOICES.trigger)[number];
  readonly protocol: (typeof CHOICES.protocol)[number];
  /** One quota for all directors and workers, one for only the directors, or one for each node. The client has none. */
  readonly quota: (typeof CHOICES.quota)[number];
  readonly workers: number;
  /** The quota, as a multiple of what its nodes use when idle. */
  readonly headroom: number;
}

/** Consecutive seeds have different triggers, so that a few seeds cover all of them. */
export function scenarioOf(seed: number, overrides: Partial<Scenario> = {}): Scenario {
  const random = new Prng(`recovery ${seed}`);
  const pick = <T>(values: readonly T[], at = random.int(values.length)): T => values[at % values.length] as T;
  return {
    seed,
    trigger: pick(CHOICES.trigger, seed - 1),
    protocol: pick(CHOICES.protocol),
    quota: pick(CHOICES.quota),
    workers: pick(CHOICES.workers),
    headroom: pick(CHOICES.headroom),
    ...overrides,
  };
}

/** Parses the value of `--with`, such as `trigger=pause,workers=12`. @throws Error if a name or a value is invalid */
export function parseOverrides(text: string): Partial<Scenario> {
  return Object.fromEntries(
    text.split(',').map((pair) => {
      const [name = '', value = ''] = pair.split('=');
      return [name, parseValue(name, value)];
    }),
  );
}

function parseValue(name: string, value: string): string | number {
  const reject = (allowed: string): never => {
    throw new Error(`--with has ${name}=${value}; allowed: ${allowed}`);
  };
  if (name === 'workers') return /^[1-9]\d*$/.test(value) ? Number(value) : reject('a whole number from 1 on');
  if (name === 'headroom') return Number(value) > 0 ? Number(value) : reject('a number above 0');
  if (name !== 'trigger' && name !== 'protocol' && name !== 'quota') return reject(Object.keys(CHOICES).join(', '));
  const allowed = new Set<string>(CHOICES[name]);
  return allowed.has(value) ? value : reject([...allowed].join(', '));
}
