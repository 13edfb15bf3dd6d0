import { expect } from 'chai';
import { formatAddress, nodeId, parseAddress } from '../../../../src/base/index.js';
import { DirectorAddresses } from '../../../../src/director/members/director-addresses.js';
import { DirectorSearch, type DirectorTarget } from '../../../../src/director/members/director-search.js';
import { SimulatedClock } from '../../../../src/testing/index.js';

const [d1, d2, d3] = [nodeId('d1'), nodeId('d2'), nodeId('d3')];
const at = (port: number) => parseAddress(`127.0.0.1:${port}`);

describe('DirectorAddresses', () => {
  it('records the addresses that directors announce', () => {
    const written: Record<string, string>[] = [];
    const addresses = new DirectorAddresses({ d1: '127.0.0.1:7401' }, (all) => written.push(all));
    addresses.learn(d1, at(7401));
    expect(written).to.deep.equal([]);
    addresses.learn(d1, at(7411));
    addresses.learn(d2, at(7402));
    expect(addresses.get(d1)?.port).to.equal(7411);
    expect(written.at(-1)).to.deep.equal({ d1: '127.0.0.1:7411', d2: '127.0.0.1:7402' });
  });

  it('does not let second-hand addresses replace known ones, and keeps the last three hints', () => {
    const addresses = new DirectorAddresses({ d1: '127.0.0.1:1' }, () => undefined);
    for (const port of [2, 3, 4, 5, 4]) addresses.suggest(d1, at(port));
    expect(addresses.get(d1)?.port).to.equal(1);
    expect(addresses.candidates(d1).map(({ port }) => port)).to.deep.equal([1, 4, 5, 3]);
    addresses.learn(d1, at(5));
    expect(addresses.candidates(d1).map(({ port }) => port)).to.deep.equal([5, 1, 4]);
  });
});

describe('the addresses that a director was started with', () => {
  it('are tried however many others are learnt from the log afterwards', () => {
    const addresses = new DirectorAddresses({ d1: '127.0.0.1:1' }, () => undefined, new Map([[d1, at(9)]]));
    for (const port of [2, 3, 4, 5, 6]) addresses.learn(d1, at(port));
    expect(addresses.candidates(d1).map(({ port }) => port)).to.deep.equal([6, 9, 5, 4, 3]);
  });
});

describe('DirectorSearch', () => {
  /** The directors that respond, by address, with what each reports about the others. */
  function searchAmong(answering: Record<string, [string, Record<string, number>]>, seeds: number[] = []) {
    const addresses = new DirectorAddresses({ d1: '127.0.0.1:1', d2: '127.0.0.1:2' }, () => undefined);
    const found: string[] = [];
    const asked: string[] = [];
    const ask = async ({ id, address }: DirectorTarget) => {
      asked.push(formatAddress(address));
      const [who, others] = answering[address.port] ?? ['nobody', {}];
      if (who === 'nobody' || (id !== undefined && id !== who)) throw new Error('it is not there');
      return Object.entries(others).map(([other, port]) => ({ id: nodeId(other), address: at(port) }));
    };
    const onFound = (node: string) => found.push(node);
    const clock = new SimulatedClock();
    const search = new DirectorSearch({ node: d3, addresses, seeds: seeds.map(at), ask, clock, onFound });
    return { search, addresses, found, asked };
  }

  it('finds a director that moved through one that knows where it is', async () => {
    const { search, addresses, found } = searchAmong({ 1: ['d1', { d1: 1, d2: 22 }], 22: ['d2', { d1: 1 }] });
    await search.run();
    expect(addresses.get(d2)?.port).to.equal(22);
    expect(found).to.deep.equal(['d2']);
  });

  it('ignores reports about itself, and about a director that has not moved', async () => {
    const { search, addresses, found } = searchAmong({ 1: ['d1', { d2: 22, d3: 33 }], 2: ['d2', {}] });
    await search.run();
    await search.run();
    expect(addresses.get(d2)?.port).to.equal(2);
    expect(addresses.get(d3)).to.equal(undefined);
    expect(found).to.deep.equal([]);
  });

  it('finds all of them from a seed when every known address is out of date', async () => {
    const { search, addresses } = searchAmong({ 11: ['d1', { d1: 11, d2: 22 }], 22: ['d2', {}] }, [11]);
    await search.run();
    expect([d1, d2].map((node) => addresses.get(node)?.port)).to.deep.equal([11, 22]);
  });

  it('keeps the known address of a director that answers at another one too', async () => {
    const { search, addresses, found } = searchAmong({ 1: ['d1', {}], 2: ['d2', {}], 22: ['d2', {}] });
    addresses.suggest(d2, at(22));
    await search.run();
    expect(addresses.get(d2)?.port).to.equal(2);
    expect(found).to.deep.equal([]);
  });

  it('runs one search at a time', async () => {
    const { search, asked } = searchAmong({});
    await Promise.all([search.run(), search.run()]);
    expect(asked).to.deep.equal(['127.0.0.1:1', '127.0.0.1:2']);
  });
});
