/** The cluster whose data is captured: one director with small files. It runs with the API of this version or the latest release. */
import { type ClusterAdmin, connectDirectors } from '../../src/entries/admin.js';
import type { Director, DirectorOptions, StateMachine } from '../../src/index.js';
import { testTls } from '../support/certs.js';
import type { Api } from './releases.js';

/** The data of a captured cluster, as read through the public API. */
export interface Contents {
  readonly entries: readonly unknown[];
  /** The commands that each user group has applied, by group id. */
  readonly groups: Readonly<Record<string, readonly string[]>>;
  /** Operator settings. Missing for builds without these features. */
  readonly settings?: Settings | undefined;
}

type Settings = Readonly<Record<'rule' | 'administrators' | 'denied' | 'limits', unknown>>;

export interface CapturedClusterOptions extends Pick<DirectorOptions, 'logger' | 'operators'> {
  readonly groups?: readonly number[];
}

export class CapturedCluster {
  readonly director: Director;
  private readonly api: Api;
  private readonly machines: ReadonlyMap<number, CommandList>;
  private readonly clients: { close(): Promise<void> }[] = [];

  private constructor(api: Api, director: Director, machines: ReadonlyMap<number, CommandList>) {
    this.api = api;
    this.director = director;
    this.machines = machines;
  }

  static async start(api: Api, dataDir: string, options: CapturedClusterOptions = {}): Promise<CapturedCluster> {
    const { groups = [], ...others } = options;
    const machines = new Map(groups.map((id) => [id, new CommandList()]));
    const director = await api.Director.start({
      id: 'd1',
      listen: '127.0.0.1:0',
      dataDir,
      tls: (await testTls({ role: 'director', id: 'd1' })).files,
      groups: [...machines].map(([id, machine]) => ({ id, machine })),
      raft: {
        persistence: { segmentBytes: '64KiB' },
        snapshot: { logEntries: 100, keepEntries: 10 },
      },
      ...others,
    });
    return new CapturedCluster(api, director, machines);
  }

  /** Connects with the certificate of the client `id`. */
  async admin(id: string): Promise<ClusterAdmin> {
    const address = this.api.formatAddress(this.director.address);
    const tls = (await testTls({ role: 'client', id })).files;
    const client = await connectDirectors({ directors: [address], tls });
    this.clients.push(client);
    return client.admin(address);
  }

  async backup(as: string): Promise<Buffer> {
    return await collect((await this.admin(as)).backup({ timeoutMs: 60_000 }));
  }

  async contents(hasSettings: boolean): Promise<Contents> {
    const entries: unknown[] = [];
    for await (const entry of this.director.metadata.entries({ prefix: '' })) {
      const { key, value, createRevision, modRevision, version, lease } = entry;
      entries.push({ key, hex: Buffer.from(value).toString('hex'), createRevision, modRevision, version, lease });
    }
    const groups: Record<string, readonly string[]> = {};
    for (const [id, machine] of this.machines) {
      await this.director.group(id).readBarrier('linearizable', { timeoutMs: 60_000 });
      groups[id] = machine.commands;
    }
    return JSON.parse(JSON.stringify({ entries, groups, settings: hasSettings ? await this.settings() : undefined }));
  }

  async close(): Promise<void> {
    for (const client of this.clients) await client.close();
    await this.director.close();
  }

  private async settings(): Promise<Settings> {
    const admin = await this.admin('operator');
    const rules = await admin.accessRules();
    const other = { role: 'client', id: 'other' } as const;
    return {
      rule: rules.ruleFor({ role: 'client', id: 'shop' }),
      administrators: rules.may(other, 'administer') ? rules.ruleFor(other) : undefined,
      denied: await admin.deniedCertificates(),
      limits: (await admin.keyLimits()).map(({ prefix, keysMax }) => ({ prefix, keysMax })),
    };
  }
}

/** The state machine of the user groups. Its state is the list of its commands. */
class CommandList implements StateMachine {
  commands: string[] = [];

  apply(_index: number, commands: readonly Uint8Array[]): Uint8Array[] {
    this.commands.push(...commands.map((command) => Buffer.from(command).toString()));
    return commands.map(() => new Uint8Array());
  }

  snapshot(): AsyncIterable<Uint8Array> {
    const frozen = Buffer.from(JSON.stringify(this.commands));
    return (async function* () {
      yield frozen;
    })();
  }

  async restore(chunks: AsyncIterable<Uint8Array>): Promise<void> {
    this.commands = JSON.parse((await collect(chunks)).toString());
  }
}

async function collect(chunks: AsyncIterable<Uint8Array>): Promise<Buffer> {
  const parts: Buffer[] = [];
  for await (const chunk of chunks) parts.push(Buffer.from(chunk));
  return Buffer.concat(parts);
}
