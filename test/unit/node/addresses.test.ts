import { expect } from 'chai';
import { formatAddress, parseAddress, silentLogger } from '../../../src/base/index.js';
import {
  checkAdvertisedAddress,
  checkBulkPorts,
  checkListenAddress,
  listenAddress,
  peerCheck,
} from '../../../src/node/addresses.js';

const NAMES: Readonly<Record<string, readonly string[]>> = { both: ['10.0.0.1', 'fd00::1'], debian: ['127.0.1.1'] };

function nodeAt(bound: string) {
  const warnings: string[] = [];
  const logger = { ...silentLogger, warn: (_fields: object, message: string) => void warnings.push(message) };
  const resolve = async (name: string) => NAMES[name] ?? Promise.reject(new Error('name not found'));
  return { endpoint: { address: parseAddress(bound) }, logger, resolve, warnings };
}

describe('the addresses of a node', () => {
  it('listens on IPv4 by default, and on both families for an IPv6 director', () => {
    const listen = (given: string | undefined, director: string) =>
      formatAddress(listenAddress(given, [parseAddress(director)]));
    expect(listen(undefined, '10.0.0.1:1')).to.equal('0.0.0.0:0');
    expect(listen(undefined, '[fd00::1]:1')).to.equal('[::]:0');
    expect(listen('10.0.0.2:5', '[fd00::1]:1')).to.equal('10.0.0.2:5');
  });

  for (const [bound, advertised, expected] of [
    ['0.0.0.0:1', 'both:1', /^$/],
    ['0.0.0.0:1', 'debian:1', /^$/],
    ['[::]:1', '10.0.0.1:1', /^$/],
    ['10.0.0.1:1', '192.0.2.1:9', /^$/],
    ['127.0.0.1:1', '127.0.0.1:1', /^$/],
    ['0.0.0.0:1', '[fd00::1]:1', /^wrong address family/],
    ['127.0.0.1:1', 'both:1', /^listens only on loopback/],
    ['10.0.0.1:1', 'debian:1', /is loopback here/],
    ['0.0.0.0:1', 'missing:1', /does not resolve/],
  ] as const) {
    it(`on ${bound}, advertising ${advertised}, warns ${expected}`, async () => {
      const node = nodeAt(bound);
      await checkAdvertisedAddress(node, parseAddress(advertised));
      expect(node.warnings.join()).to.match(expected);
    });
  }

  it('warns when the listen name resolves to loopback, except for localhost', () => {
    const node = nodeAt('127.0.1.1:1');
    for (const listen of ['localhost:1', 'debian:1']) checkListenAddress(node, parseAddress(listen));
    expect(node.warnings).to.have.lengthOf(1);
  });

  it('warns once of peers that it cannot reach', () => {
    const node = nodeAt('0.0.0.0:1');
    const check = peerCheck(node);
    const peer = { address: parseAddress('peer:1'), role: 'worker', id: undefined } as const;
    check(peer, ['fd00::1', '::ffff:10.0.0.1']);
    expect(node.warnings).to.deep.equal([]);
    for (const ip of ['fd00::1', 'fd00::2']) check(peer, [ip]);
    expect(node.warnings).to.have.lengthOf(1);
  });

  it('warns of a worker at a loopback address only if a director has another one', () => {
    const node = nodeAt('0.0.0.0:1');
    const check = peerCheck(node);
    const meet = (role: 'director' | 'worker', host: string) =>
      check({ address: { host, port: 1 }, role, id: undefined }, [host]);
    meet('director', '127.0.0.1');
    meet('worker', '127.0.0.1');
    expect(node.warnings).to.deep.equal([]);
    meet('director', '10.0.0.1');
    meet('worker', '127.0.0.1');
    expect(node.warnings.join()).to.include('set advertise there');
  });

  it('rejects an advertised bulk port that is invalid, or has no fixed port behind it', () => {
    expect(() => checkBulkPorts(7402, 17_402)).to.not.throw();
    expect(() => checkBulkPorts(7402, 70_000)).to.throw('advertiseBulkPort is 70000');
    expect(() => checkBulkPorts(0, 17_402)).to.throw('needs bulkPort');
  });
});
