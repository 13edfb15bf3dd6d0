import type { RaftClient } from './types.js';

/** Connects the client of a system. Its module is loaded on demand, so that a process loads only what it needs. */
export async function connectRaftClient(system: string, target: unknown, id: number): Promise<RaftClient> {
  switch (system) {
    case 'flotilla':
      return await (await import('../flotilla/raft-client.js')).connect(target, id);
    case 'etcd':
    case 'etcd-current':
    case 'gateway':
      return await (await import('../etcd/client.js')).connect(target);
    default:
      throw new Error(`unknown system ${system}`);
  }
}
