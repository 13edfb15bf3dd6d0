import { parseArgs } from 'node:util';

/** The default value of a flag, and the environment variable that overrides it. */
export type Flag = readonly [fallback: string, variable?: string];

/**
 * Reads the value of each flag from the command line (`--name VALUE`). For an unknown flag it prints an error and ends
 * the program with exit code 2.
 *
 * ```ts
 * const { director } = settings({ director: ['127.0.0.1:7401', 'DIRECTOR_ADDR'] });
 * ```
 */
export function settings<Name extends string>(flags: Readonly<Record<Name, Flag>>): Record<Name, string> {
  const names = Object.keys(flags) as Name[];
  const options = Object.fromEntries(names.map((name) => [name, { type: 'string' as const }]));
  let given: Partial<Record<string, unknown>>;
  try {
    given = parseArgs({ options }).values;
  } catch (error) {
    const [message] = (error as Error).message.split('\n', 1);
    console.error(`${message}; allowed: ${names.map((name) => `--${name}`).join(' ')}`);
    process.exit(2);
  }
  const textOf = (name: Name): string => {
    const [fallback, variable] = flags[name];
    return String(given[name] ?? (variable === undefined ? undefined : process.env[variable]) ?? fallback);
  };
  return Object.fromEntries(names.map((name) => [name, textOf(name)])) as Record<Name, string>;
}

/** Parses a positive integer. For anything else it prints an error and exits with code 2. */
export function positive(name: string, text: string): number {
  const value = Number(text);
  if (Number.isSafeInteger(value) && value > 0) return value;
  console.error(`--${name} is ${JSON.stringify(text)}; allowed: a positive integer`);
  return process.exit(2);
}
