import type { Target } from './target.js';

/** One attack on a cluster of real processes. It is bounded in time, and in what it sends. */
export interface Attack {
  readonly name: string;
  /** What `run` returns if the cluster resists. */
  readonly expected: string;
  /** The attacker has no certificate and only sends datagrams, so honest clients must be barely affected. */
  readonly isUnauthenticated?: boolean;
  /** The outcome can differ by QUIC engine: the attack targets datagrams, handshakes, streams or flow control. */
  readonly dependsOnEngine?: boolean;
  /** Runs the attack, and returns a short description of the outcome. */
  run(target: Target): Promise<string>;
}

/** How long to wait for something that must happen. Only a failing attack waits this long. */
export const PATIENT_MS = 60_000;

export function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

/** Waits until a condition holds, and returns whether it did so in time. */
export async function holdsWithin(ms: number, condition: () => boolean | Promise<boolean>): Promise<boolean> {
  const endMs = performance.now() + ms;
  while (!(await condition())) {
    if (performance.now() > endMs) return false;
    await pause(20);
  }
  return true;
}
