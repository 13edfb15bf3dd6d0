import { LATEST_RELEASE } from '../../compat/releases.js';
import { THIS_VERSION } from './features.js';
import { RollingUpgrade } from './rolling-upgrade.js';

describe(`a rolling upgrade from ${LATEST_RELEASE}`, function () {
  this.timeout(1_200_000);
  let upgrade: RollingUpgrade | undefined;

  afterEach(async function () {
    await upgrade?.site.close(this.currentTest);
  });

  it('fails no call', async function () {
    upgrade = await RollingUpgrade.prepare(this, 'quic');
    await upgrade.start();
    await upgrade.replaceDirectors(THIS_VERSION);
    await upgrade.withLateLoads(() => upgrade!.replaceWorkers(THIS_VERSION));
    await upgrade.expectNodesOf(THIS_VERSION);
    await upgrade.finish();
  });
});
