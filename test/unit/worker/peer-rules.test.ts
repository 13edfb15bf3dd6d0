import { expect } from 'chai';
import { AccessControl } from '../../../src/access/index.js';
import { nodeId, Prng, RpcError } from '../../../src/base/index.js';
import { SimulatedClock } from '../../../src/testing/index.js';
import { PeerRules } from '../../../src/worker/peer-rules.js';

const NEWER = { digest: 'other', ageMs: 0 };
const SAME = { digest: 'own', ageMs: 0 };

/** A worker that has lost its director, and whose rules are a minute old. A peer without a report does not answer. */
function cutOff(reports: Record<string, unknown>, digest: string | null = 'own') {
  const clock = new SimulatedClock();
  const control = new AccessControl();
  control.replace({ rules: [], denied: [], digest: digest ?? undefined });
  const counts = { questions: 0, skippedBackoffs: 0 };
  const follower = { isFollowing: false, stateAgeMs: 60_000, skipBackoff: () => (counts.skippedBackoffs += 1) };
  const hooks = { onQuestion: (_peer: string) => {}, cluster: 'own' as string | undefined };
  const inputs: unknown[] = [];
  const rules = new PeerRules({
    runtime: { clock, random: new Prng(1) },
    control,
    follower: () => follower,
    channels: {
      ask: async ({ id }, _method, input) => {
        inputs.push(input);
        counts.questions += 1;
        hooks.onQuestion(id!);
        return reports[id!] ?? Promise.reject(RpcError.of('CONNECT_FAILED', 'no answer'));
      },
    },
    peers: (state) =>
      Object.keys(reports)
        .filter((id) => id.startsWith('failed') === (state === 'dead'))
        .map((id) => ({ id: nodeId(id), address: { host: '10.0.0.1', port: 1 } })),
    clusterId: () => hooks.cluster,
  });
  rules.onLost();
  function findDirector(): void {
    follower.isFollowing = true;
    control.replace({ rules: [], denied: [], digest: 'own' });
    rules.confirm();
  }
  return { clock, control, follower, rules, counts, hooks, inputs, findDirector };
}

describe('a worker without a director', () => {
  for (const [what, report, stops] of [
    ['other rules that are more recent', NEWER, true],
    ['the same rules', SAME, false],
    ['other rules that are older', { digest: 'other', ageMs: 61_000 }, false],
    ['rules without a digest', { ageMs: 0 }, false],
    ['a negative age', { digest: 'other', ageMs: -1 }, false],
    ['nothing', undefined, false],
  ] as const) {
    it(`${stops ? 'stops' : 'keeps'} serving if a peer reports ${what}`, async () => {
      const { clock, control } = cutOff({ a: SAME, b: report, c: SAME });
      await clock.advance(10_000);
      expect(control.expired).to.equal(
        stops ? 'worker b has newer access rules, and no director is reachable' : undefined,
      );
    });
  }

  it('asks nobody if its director has sent no digest', async () => {
    const { clock, counts } = cutOff({ a: NEWER }, null);
    await clock.advance(10_000);
    expect(counts.questions).to.equal(0);
  });

  it('first tries to get the rules, and never stops if it does', async () => {
    const { clock, control, counts, findDirector } = cutOff({ a: NEWER });
    await clock.advance(3_500);
    expect([control.expired, counts.skippedBackoffs]).to.deep.equal([undefined, 1]);
    findDirector();
    const { questions } = counts;
    await clock.advance(10_000);
    expect([control.expired, counts.questions]).to.deep.equal([undefined, questions]);
  });

  it('forgets a report that arrives after a director has sent the rules', async () => {
    const { clock, counts, hooks, findDirector } = cutOff({ a: NEWER });
    hooks.onQuestion = findDirector;
    await clock.advance(10_000);
    expect(counts.skippedBackoffs).to.equal(0);
  });

  it('serves again as soon as a director has sent the rules, whatever the peer reports', async () => {
    const { clock, control, findDirector } = cutOff({ a: NEWER });
    await clock.advance(10_000);
    findDirector();
    expect(control.expired).to.equal(undefined);
    await clock.advance(10_000);
    expect(control.expired).to.equal(undefined);
  });

  it('serves again if the peer withdraws its report', async () => {
    const reports = { a: NEWER, b: SAME, c: SAME };
    const { clock, control } = cutOff(reports);
    await clock.advance(10_000);
    reports.a = SAME;
    await clock.advance(1_000);
    expect(control.expired).to.equal(undefined);
  });

  it('serves again when no peer has repeated the report for 10 minutes', async () => {
    const reports: Record<string, unknown> = { a: NEWER, b: SAME };
    const { clock, control } = cutOff(reports);
    await clock.advance(10_000);
    reports.a = undefined;
    await clock.advance(599_000);
    expect(control.expired).to.be.a('string');
    await clock.advance(3_000);
    expect(control.expired).to.equal(undefined);
  });

  it('asks the other peers when the first one no longer answers', async () => {
    const reports: Record<string, unknown> = { a: NEWER, b: SAME };
    const { clock, control } = cutOff(reports);
    await clock.advance(10_000);
    Object.assign(reports, { a: undefined, b: NEWER });
    await clock.advance(5_000);
    expect(control.expired).to.include('worker b');
  });

  it('needs few new connections among 200 peers, and still finds the only one with newer rules', async () => {
    const reports = Object.fromEntries(Array.from({ length: 200 }, (_, at) => [`w${at}`, SAME]));
    const { clock, control, hooks } = cutOff(reports);
    const askedMs = new Map<string, number>();
    let handshakes = 0;
    hooks.onQuestion = (peer) => {
      if (clock.nowMs() - (askedMs.get(peer) ?? Number.NEGATIVE_INFINITY) >= 10_000) handshakes += 1;
      askedMs.set(peer, clock.nowMs());
    };
    await clock.advance(160_000);
    expect(handshakes).to.be.within(20, 28);
    reports.w7 = NEWER;
    while (control.expired === undefined) await clock.advance(60_000);
    expect(control.expired).to.include('worker w7 ');
  });

  it('does not end an expiry that has another cause', async () => {
    const { clock, control } = cutOff({ a: SAME });
    control.setExpired({}, 'too old');
    await clock.advance(5_000);
    expect(control.expired).to.equal('too old');
  });

  it('asks one failed peer per round, and names its cluster', async () => {
    const { clock, hooks, inputs } = cutOff({ a: SAME, b: SAME, failed1: undefined, failed2: undefined });
    const areFailed: boolean[] = [];
    hooks.onQuestion = (peer) => void areFailed.push(peer.startsWith('failed'));
    await clock.advance(6_500);
    expect(areFailed).to.deep.equal([false, false, true, false, false, true]);
    expect(inputs[0]).to.deep.equal({ cluster: 'own' });
  });

  for (const [clusters, asker, answers] of [
    [['own'], 'own', true],
    [['former', 'own'], 'former', true],
    [['own'], 'other', false],
    [['own'], undefined, true],
    [[undefined], 'other', true],
  ] as const) {
    it(`that has been in ${JSON.stringify(clusters)} ${answers ? 'answers' : 'rejects'} a peer of the cluster ${asker}`, () => {
      const { rules, hooks } = cutOff({});
      for (const cluster of clusters) {
        hooks.cluster = cluster;
        rules.confirm();
      }
      if (answers) expect(rules.reportFor(asker).digest).to.equal('own');
      else expect(() => rules.reportFor(asker)).to.throw(/another cluster/);
    });
  }

  it('reports the age of its rules, which a working watch limits', () => {
    const { rules, follower } = cutOff({});
    expect(rules.reportFor(undefined)).to.deep.equal({ digest: 'own', ageMs: 60_000 });
    follower.isFollowing = true;
    expect(rules.reportFor(undefined).ageMs).to.equal(10_000);
  });
});
