import type { AppUser } from '../machines.js';

export function sleep({ machine }: Pick<AppUser, 'machine'>, ms: number): Promise<void> {
  return new Promise((resolve) => void machine.process.setTimer(ms, resolve));
}

/** Runs `step` repeatedly until the world is quiet, with random pauses. A step handles the errors that it expects. */
export function loop(user: AppUser, pauseMsMax: number, step: () => Promise<void> | void): void {
  const { world, id } = user.machine;
  const run = async (): Promise<void> => {
    while (!world.isQuiet) {
      await step();
      await sleep(user, user.random.float() * pauseMsMax);
    }
  };
  run().catch((error: unknown) => world.checks.fail(`a workload of ${id} has failed: ${String(error)}`));
}
