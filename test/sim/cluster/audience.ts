import type { ClusterClient } from '../../../src/client/index.js';
import { SimulatedCluster } from './simulated-cluster.js';

/** Counts the watches that have received the latest value of `round`. */
class Audience {
  private readonly told: number[] = [];

  constructor(clients: readonly ClusterClient[], watchesEach: number) {
    for (const client of clients) {
      for (let count = 0; count < watchesEach; count += 1) void this.follow(client, this.told.push(0) - 1);
    }
  }

  /** Whether all watches have received this value. */
  knows(round: number): boolean {
    return this.told.every((latest) => latest === round);
  }

  private async follow(client: ClusterClient, at: number): Promise<void> {
    for await (const { entry } of client.metadata.watch('round')) this.told[at] = Number(entry?.text());
  }
}

export async function watched(seed: string, clientsCount: number, watchesEach: number) {
  const cluster = new SimulatedCluster(seed);
  const director = await cluster.director();
  const clients = Array.from({ length: clientsCount }, (_, at) => cluster.client(`c${at}`));
  const audience = new Audience(clients, watchesEach);
  await cluster.until(() => clients.every(({ registry }) => registry.connected));
  await cluster.clock.advance(2_000);
  return { cluster, director, clients, audience };
}
