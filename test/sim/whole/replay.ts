/** The command that reproduces the run of a seed exactly. */
export function replayCommand(seed: number, more = ''): string {
  return `npm run sim -- clusters --seeds 1 --first ${seed}${more}`;
}
