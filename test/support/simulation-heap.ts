/**
 * The Node.js flags of a process that runs simulations. A simulated cluster becomes garbage after 0.5 s, and a larger young
 * generation copies fewer of its objects before then.
 */
export const SIMULATION_HEAP: readonly string[] = ['--min-semi-space-size=32', '--max-semi-space-size=64'];
