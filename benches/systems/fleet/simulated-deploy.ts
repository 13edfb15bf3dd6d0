import type { Figure } from '../../harness/row.js';
import { type DeploySetup, measureDeploy } from './deploy.js';
import { countDirector } from './director-counts.js';
import type { Fleet } from './fleet.js';
import { SequentialCalls } from './sequential-calls.js';
import { SimulatedFleet } from './simulated-fleet.js';

export interface SimulatedDeploySetup extends DeploySetup {
  readonly seed: string;
}

/** Runs the deploy scenario in simulated time. */
export async function simulateDeploy(setup: SimulatedDeploySetup, show: (step: string) => void): Promise<Figure[]> {
  const cluster = new SimulatedFleet(setup.seed);
  const { clock } = cluster;
  const directors = await cluster.directors(3);
  const fleet: Fleet = {
    clock,
    directors: directors.map((director) => {
      const counts = countDirector(director, clock, () => cluster.busyUs(director));
      return {
        counts: async () => counts(),
        kill: () => {
          cluster.kill(director);
          cluster.process(director).kill();
        },
      };
    }),
    startWorker: async (pod) => {
      const worker = await cluster.startWorker(pod);
      return {
        registrations: async () => worker.stats().registration.registrations,
        drain: async () => {
          await worker.drain();
        },
      };
    },
    startClient: async () => new SequentialCalls(await cluster.startClient(), clock),
  };
  return await cluster.run(measureDeploy(fleet, setup, show), Number.POSITIVE_INFINITY);
}
