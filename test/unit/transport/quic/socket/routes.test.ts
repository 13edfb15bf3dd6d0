import { expect } from 'chai';
import { Routes } from '../../../../../src/transport/quic/socket/routes.js';

/** The ids differ only in their last byte. */
const idOf = (last: number) => Buffer.from([...Array(19).fill(0xe9), last]);
const datagramTo = (last: number) => Buffer.concat([Buffer.from([0x40]), idOf(last), Buffer.alloc(20)]);

describe('Routes', () => {
  let routes: Routes<string>;
  const findAll = () => [1, 2, 3, 4].map((last) => routes.findByShortHeader(datagramTo(last)));

  beforeEach(() => {
    routes = new Routes();
    routes.add('outbound', idOf(1));
    routes.add('inbound', idOf(2), idOf(3));
  });

  it('tells ids with the same prefix apart', () => {
    expect(findAll()).to.deep.equal(['outbound', 'inbound', 'inbound', undefined]);
    expect(routes.find(idOf(3))).to.equal('inbound');
  });

  it('forgets all ids of a connection, and only those', () => {
    routes.delete('outbound');
    expect(findAll()).to.deep.equal([undefined, 'inbound', 'inbound', undefined]);
    routes.delete('inbound');
    expect(findAll()).to.deep.equal([undefined, undefined, undefined, undefined]);
    expect([...routes.connections()]).to.deep.equal([]);
  });
});
