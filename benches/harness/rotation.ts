/**
 * The order in which the systems run in a round, counted from 1. A measurement depends on its position and on the
 * system before it, whose garbage collections and timers outlast its own measurement.
 *
 * The orders are the rows of a balanced Latin square (a Williams design). In the first N rounds, each of N systems takes
 * every position once. A cycle has N rounds, or 2N if N is odd, and in it every system follows every other equally
 * often. Round 0, for a warm-up, has the last order of the cycle.
 */
export function rotated<T>(systems: readonly T[], round: number): T[] {
  const count = systems.length;
  const cycle = count % 2 === 0 ? count : 2 * count;
  const row = (round - 1 + cycle) % cycle;
  // The offsets are 0, 1, -1, 2, -2 and so on, so that the steps between neighbours differ.
  const order = systems.map((_, position) => {
    const offset = position % 2 === 1 ? (position + 1) / 2 : count - position / 2;
    return systems[(row + offset) % count] as T;
  });
  // With an odd count, half of the steps occur twice and the others never. The reversed rows have the others.
  return row < count ? order : order.reverse();
}
