/** Recognises the two implementations of fake timers: `@sinonjs/fake-timers`, which Jest and Vitest use, and that of `node:test`. */

/** The part of a clock of `@sinonjs/fake-timers` that is used here. */
export interface SinonClock {
  /** Advances to the next timer. Running all timers repeats this until none is left. */
  next(): number;
  /** Depending on the version, one of these shows that the clock advances automatically. */
  readonly attachedInterval?: unknown;
  readonly tickMode?: { readonly mode: string };
  readonly [original: `_${string}`]: unknown;
}

export function sinonClockOf(fake: unknown): SinonClock | undefined {
  return (fake as { readonly clock?: SinonClock }).clock;
}

/** A function of `owner` as it was before `@sinonjs/fake-timers` replaced it, if it has. */
export function originalOf<Owner, Name extends keyof Owner & string>(owner: Owner, name: Name): Owner[Name] {
  const current = owner[name];
  return (sinonClockOf(current)?.[`_${name}`] as Owner[Name] | undefined) ?? current;
}

/** The mocks of `node:test` are bound private methods. */
export function isNodeMock({ name }: { readonly name: string }): boolean {
  return name.startsWith('bound #');
}
