import { expect } from 'chai';
import { Prng } from '../../../../src/base/index.js';
import { Directors } from '../../../../src/discovery/index.js';
import { DirectorLink } from '../../../../src/registry/client/director-link.js';

describe('workers that start while a director is down', () => {
  it('spread evenly over the others', () => {
    const seeds = [1, 2, 3].map((port) => ({ host: '127.0.0.1', port }));
    const ports = Array.from({ length: 600 }, (_, index) => {
      const directors = new Directors({ seeds, random: new Prng('order') } as never);
      new DirectorLink({ directors } as never, `thumbs-${index}`, () => {});
      return [directors.next().port, directors.next().port].find((port) => port !== 1);
    });
    expect(ports.filter((port) => port === 2).length).to.be.within(260, 340);
  });
});
