import { expect } from 'chai';
import { DirectorLink } from '../../../../src/registry/client/director-link.js';
import type { LocatorDependencies } from '../../../../src/registry/client/director-locator.js';

describe('workers that start while a director is down', () => {
  it('spread evenly over the others', () => {
    const directors = [1, 2, 3].map((port) => ({ host: '127.0.0.1', port }));
    const deps = { directors } as unknown as LocatorDependencies;
    const ports = Array.from({ length: 600 }, (_, index) => {
      const locator = new DirectorLink(deps, `thumbs-${index}`, () => {}).directors;
      return [locator.next().port, locator.next().port].find((port) => port !== 1);
    });
    expect(ports.filter((port) => port === 2).length).to.be.within(260, 340);
  });
});
