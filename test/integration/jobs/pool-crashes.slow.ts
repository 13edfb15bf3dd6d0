import { expect } from 'chai';
import { Cluster, silentLogger } from '../../../src/index.js';
import { jobs } from '../../../src/jobs/index.js';
import { inProcesses } from '../../../src/worker/index.js';
import { Album } from './crashing-handlers.js';

describe("a child that crashes its parent's process in a pool", () => {
  it("uses none of the parent's attempts", async () => {
    const service = inProcesses(Album, new URL('./crashing-handlers.js', import.meta.url), { processes: 1 });
    await using cluster = await Cluster.local({ workers: 1, services: [service], logger: silentLogger });
    const { build } = jobs(await cluster.client()).service(Album);
    const parent = await build(undefined, { attempts: 1 });
    expect(await parent.result()).to.equal('skipped after HANDLER_FAILED');
    expect((await parent.status())?.attempts?.map(({ outcome }) => outcome)).to.deep.equal(['lost', 'succeeded']);
  });
});
