import { Readable } from 'node:stream';
import { setFlagsFromString } from 'node:v8';
import { expect } from 'chai';
import { LIMITS } from '../../../src/base/index.js';
import { Cluster, type Director, formatMetrics, type StateMachine } from '../../../src/index.js';
import { decodeNodeActivity, type NodeReporter } from '../../../src/node/index.js';

/** Each group has four kinds of work, and a report may have 1,024. */
const GROUPS = 400;

describe('a director with hundreds of busy groups', () => {
  let cluster: Cluster;
  let director: Director;

  before(async () => {
    const groups = () => Array.from({ length: GROUPS }, (_, at) => ({ id: at + 1, machine: echoMachine() }));
    cluster = await Cluster.local({ directors: 1, workers: 0, services: [], groups });
    director = cluster.directors[0]!;
    await Promise.all(Array.from({ length: GROUPS }, (_, at) => director.group(at + 1).propose(Buffer.of(1))));
  });

  after(() => cluster.close());

  it('has gauges for each group, and aggregates the counters and histograms of all but the first ones', async () => {
    const text = await formatMetrics(director);
    const others = GROUPS + 1 - LIMITS.measuredGroupsMax;
    expect(text.match(/^flotilla_raft_has_leader{.*} 1$/gm)).to.have.length(GROUPS + 1);
    expect(text.match(/^flotilla_raft_commands_total{/gm)).to.have.length(LIMITS.measuredGroupsMax + 1);
    expect(text).to.include('flotilla_raft_commands_total{group="group-1"} 1\n');
    expect(text).to.include(`flotilla_raft_commands_total{group="(others)"} ${others}\n`);
    expect(text).to.include(`flotilla_raft_proposal_duration_seconds_count{group="(others)"} ${others}\n`);
    expect(text.match(new RegExp(`group="group-${GROUPS}"`, 'g'))).to.have.length.within(10, 25);
  });

  it('yields to other work while it formats its metrics', async () => {
    const metrics = director.metrics();
    await formatMetrics(); // loads the library
    let iterations = 0;
    let next = setImmediate(function count() {
      iterations += 1;
      next = setImmediate(count);
    });
    await formatMetrics({ metrics: () => metrics });
    clearImmediate(next);
    expect(iterations).to.be.at.least(4);
  });

  it('reports its activity in a form that the dashboards of other directors accept', () => {
    const { reporter } = director as unknown as { readonly reporter: NodeReporter };
    const { groups } = decodeNodeActivity(reporter.activity());
    expect(groups.map(({ group }) => group)).to.include.members(['metadata', 'group-1']);
  });

  it('has groups whose objects share hidden classes, so their code runs as fast as with one group', () => {
    setFlagsFromString('--allow-natives-syntax');
    const haveSameClass = new Function('a', 'b', 'return %HaveSameMap(a, b)') as (a: object, b: object) => boolean;
    const seen = new Set<unknown>();
    const differences = (a: unknown, b: unknown, path: string): string[] => {
      if (a === b || !isPlain(a) || !isPlain(b) || seen.has(a)) return [];
      seen.add(a);
      const within = Object.keys(a).flatMap((key) => differences(a[key], b[key], `${path}.${key}`));
      return haveSameClass(a, b) ? within : [path, ...within];
    };
    expect(differences(director.group(GROUPS), director.group(GROUPS - 1), 'group')).to.deep.equal([]);
    expect(seen.size).to.be.above(20);
  });
});

/** Lists differ by their contents, and timers by their state. */
function isPlain(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !(Symbol.iterator in value) && !('hasRef' in value);
}

function echoMachine(): StateMachine {
  return {
    apply: (_index, commands) => commands.map((command) => Buffer.from(command)),
    snapshot: () => Readable.from([Buffer.of(0)]),
    async restore(chunks) {
      for await (const _ of chunks);
    },
  };
}
