import { expect } from 'chai';
import { type Logger, nodeId, pause, silentLogger } from '../../../../src/base/index.js';
import { bootstrapGroups } from '../../../../src/director/groups/director-groups.js';
import { type DirectorStorage, volatileStorage } from '../../../../src/director/storage.js';
import { MemoryLogStore, MemorySnapshotStore } from '../../../../src/storage/index.js';
import { SimulatedClock } from '../../../../src/testing/index.js';
import { ListMachine } from '../../../support/list-machine.js';

const OPEN_MS = 100;

/** Storage that takes a while to open the log of a group, as a disk does. */
function slowStorage(clock: SimulatedClock): DirectorStorage {
  return volatileStorage(() => {
    const store = new MemoryLogStore();
    const open = store.open.bind(store);
    store.open = async () => {
      await pause(clock, OPEN_MS);
      return await open();
    };
    return { store, snapshots: new MemorySnapshotStore() };
  });
}

describe('the groups of a director', () => {
  it('start concurrently, so that hundreds of them do not wait for the disk sequentially', async () => {
    const clock = new SimulatedClock();
    const lines: string[] = [];
    const logger: Logger = { ...silentLogger, info: (_fields: unknown, line: string) => lines.push(line) };
    const userGroups = Array.from({ length: 999 }, (_, i) => ({ id: i + 1, machine: new ListMachine() }));
    const dependencies = { storage: slowStorage(clock), machine: new ListMachine(), userGroups };
    let isDone = false;
    const bootstrapping = bootstrapGroups({ ...dependencies, runtime: { clock, logger } }, [nodeId('d1')]).then(() => {
      isDone = true;
    });
    await clock.advance((1_000 * OPEN_MS) / 10);
    expect(isDone).to.equal(true);
    await bootstrapping;
    expect(lines[0]).to.match(/^bootstrapped \d+ of 1000 Raft groups$/);
  });
});
