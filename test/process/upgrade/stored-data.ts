/** Everything that a release can store, written and read through the public API of one build. */
import type { ClusterClient } from '../../../src/index.js';
import { api, clientOptions, defineList, importSchedule } from './application.js';
import { hasFeature } from './features.js';
import { StoredJobs } from './stored-jobs.js';

/** The directors take a snapshot after this many log entries. */
export const SNAPSHOT_ENTRIES = 300;
/** `fill` writes the same kinds of data into a snapshot, and into the log after it. */
export const PLACES = ['snapshot', 'log'] as const;

export class StoredData {
  readonly client: ClusterClient;
  /** The release that stores the data. */
  private readonly release: string;

  private constructor(release: string, client: ClusterClient) {
    this.release = release;
    this.client = client;
  }

  static async connect(release: string, dir: string, addresses: readonly string[]): Promise<StoredData> {
    // Without access rules, every client is an administrator.
    const options = clientOptions(dir, hasFeature(release, 'settings') ? 'operator' : 'client', addresses);
    const client = await api.ClusterClient.connect({ ...options, rpc: { timeoutMs: 120_000 } });
    return new StoredData(release, client);
  }

  async fill(): Promise<void> {
    const { release, client } = this;
    const jobs = hasFeature(release, 'jobs') ? await StoredJobs.of(client) : undefined;
    await jobs?.storeSingleJobs();
    await this.fillPlace('snapshot');
    for (let at = 0; at < SNAPSHOT_ENTRIES; at += 1) await client.metadata.put(`data/count/${at % 10}`, String(at));
    await this.fillPlace('log');
    if (hasFeature(release, 'childJobs')) await jobs?.storeFamilies();
    if (hasFeature(release, 'pausedSchedules')) await (await importSchedule()).pauseSchedule(client.metadata, 'paused');
  }

  /** What must be the same before and after the upgrade, as plain JSON. */
  async contents(): Promise<Record<string, unknown>> {
    const { release, client } = this;
    const contents = {
      keys: await this.entries('data/'),
      settings: hasFeature(release, 'settings') ? await this.settings() : undefined,
      actors: hasFeature(release, 'actors') ? await this.entries('flotilla/actors/list/state/') : undefined,
      schedules: hasFeature(release, 'schedules') ? await this.schedules() : undefined,
      jobs: hasFeature(release, 'jobs') ? await (await StoredJobs.of(client)).contents() : undefined,
    };
    return JSON.parse(JSON.stringify(contents));
  }

  private async fillPlace(place: (typeof PLACES)[number]): Promise<void> {
    const { release, client } = this;
    const { metadata, admin } = client;
    await metadata.put(`data/${place}/text`, 'ä text');
    await metadata.put(`data/${place}/bytes`, Buffer.alloc(20_000, Uint8Array.of(0, 255, 128)));
    await metadata.put(`data/${place}/leased`, 'until tomorrow', { lease: await metadata.lease(86_400_000) });
    await metadata.put(`data/${place}/deleted`, 'soon');
    await metadata.txn({ do: [{ delete: `data/${place}/deleted` }, { put: `data/${place}/text`, value: 'changed' }] });
    if (hasFeature(release, 'settings')) {
      await admin.setAccess(`client:${place}`, [`read:data/${place}/*`]);
      await admin.denyCertificate(Buffer.alloc(32, place).toString('hex'), `stolen ${place}`);
      await admin.setKeyLimit(`quota/${place}/`, { keysMax: 1 });
      await metadata.put(`quota/${place}/first`, '');
    }
    if (hasFeature(release, 'actors'))
      for (const item of [1, 2]) await (await defineList()).at(client, place).add(item);
  }

  private async entries(prefix: string): Promise<object[]> {
    const entries: object[] = [];
    for await (const entry of this.client.metadata.entries({ prefix })) {
      const { key, value, createRevision, modRevision, version, lease } = entry;
      entries.push({ key, hex: Buffer.from(value).toString('hex'), createRevision, modRevision, version, lease });
    }
    return entries;
  }

  private async settings(): Promise<object> {
    const { admin } = this.client;
    const rules = await admin.accessRules();
    return {
      rules: [
        ...PLACES.map((id) => rules.ruleFor({ role: 'client', id })),
        rules.ruleFor({ role: 'worker', id: 'w1' }),
      ],
      denied: await admin.deniedCertificates(),
      limits: (await admin.keyLimits()).map(({ prefix, keysMax }) => ({ prefix, keysMax })),
    };
  }

  private async schedules(): Promise<object[]> {
    const schedules = await (await importSchedule()).listSchedules(this.client.metadata);
    return schedules.map(({ name, timetable, paused = false }) => ({ name, timetable, paused }));
  }
}
