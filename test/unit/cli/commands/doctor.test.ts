import { expect } from 'chai';
import type { ClusterMember, DirectorClient, Survey } from '../../../../src/admin/index.js';
import { RpcError } from '../../../../src/base/index.js';
import { checkLinks, linksFrom, problemFindings } from '../../../../src/cli/commands/doctor.js';

function adviceFor(why: string, trafficClass: 'control' | 'bulk' = 'control'): string | undefined {
  return linksFrom('d1', [{ to: 'w1', problems: [{ trafficClass, address: '10.0.0.2:2', why }] }])[0]?.todo;
}

describe('The advice of flotilla doctor for a failed link', () => {
  it('names the load, and no firewall, if the node is known to be there', () => {
    const advice = adviceFor('the TCP port accepts connections, but the peer is paused or overloaded');
    expect(advice).to.match(/^w1 is reachable, but slow or paused/);
  });

  it('names the load first if only a later ping times out', () => {
    expect(adviceFor('no answer from w1 (10.0.0.2:2) in time', 'bulk')).to.match(/may be slow.*otherwise allow UDP/);
    expect(adviceFor('no connection', 'bulk')).to.match(/^allow UDP and TCP/);
  });

  it('names the address, and no CA, if another node answers', () => {
    expect(adviceFor("the peer's certificate is for worker w2, expected w1")).to.match(
      /^another node has that address/,
    );
  });

  it('is one failure if another cluster has the address of a director, whatever the pings show', async () => {
    const error = RpcError.of('CLUSTER_MISMATCH', 'another cluster');
    const survey: Survey = { answering: [], silent: [{ address: 'a:1', ok: false, error }] };
    const members = [1, 2].map((n) => ({ id: `d${n}`, address: `a:${n}` }) as ClusterMember);
    for (const problems of [[], [{ trafficClass: 'control', address: 'a:1', why: 'another certificate' }]]) {
      const reach = async () => [
        { to: 'd1', problems },
        { to: 'd2', problems: [] },
      ];
      const findings = await checkLinks({ reach } as unknown as DirectorClient, survey, members, false);
      expect(findings.map(({ state, check }) => `${state} ${check}`)).to.deep.equal([
        'failed links to d1',
        'ok links from this machine',
      ]);
    }
  });

  it('names no firewall if the port is closed', () => {
    expect(adviceFor('connect ECONNREFUSED 10.0.0.2:2')).to.match(/^nothing listens at 10.0.0.2:2: start w1/);
  });

  it('names the firewall if nothing answers', () => {
    expect(adviceFor('no answer: no connection within 1000 ms')).to.match(/^allow UDP and TCP/);
  });
});

describe('The problems in flotilla doctor', () => {
  it('say when they began, if that is known', () => {
    const problem = { state: 'degraded', what: 'calls fail', todo: 'fix them' } as const;
    const findings = problemFindings([{ ...problem, sinceMs: 0 }, problem], 90_000);
    expect(findings.map(({ found }) => found)).to.deep.equal(['calls fail (began 1 min 30 s ago)', 'calls fail']);
  });
});
