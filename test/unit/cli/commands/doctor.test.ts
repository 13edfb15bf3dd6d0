import { expect } from 'chai';
import { linksFrom } from '../../../../src/cli/commands/doctor.js';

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

  it('names the firewall if nothing answers', () => {
    expect(adviceFor('no answer: no connection within 1000 ms')).to.match(/^allow UDP and TCP/);
  });
});
