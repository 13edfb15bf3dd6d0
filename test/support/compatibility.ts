/** Runs `use` with the environment variable `FLOTILLA_COMPATIBILITY`. */
export async function withCompatibility(value: string, use: () => unknown): Promise<void> {
  const before = process.env.FLOTILLA_COMPATIBILITY;
  process.env.FLOTILLA_COMPATIBILITY = value;
  try {
    await use();
  } finally {
    if (before === undefined) delete process.env.FLOTILLA_COMPATIBILITY;
    else process.env.FLOTILLA_COMPATIBILITY = before;
  }
}
