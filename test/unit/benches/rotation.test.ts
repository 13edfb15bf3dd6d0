import { expect } from 'chai';
import { rotated } from '../../../benches/harness/rotation.js';

describe('the order of systems in a benchmark', () => {
  const COUNTS = [1, 2, 3, 4, 5, 6, 7, 8, 9];
  const upTo = (count: number): number[] => Array.from({ length: count }, (_, i) => i);
  const ordersOf = (count: number, rounds: number): number[][] => upTo(rounds).map((i) => rotated(upTo(count), i + 1));

  it('has every system once in each round, also in the warm-up', () => {
    for (const count of [0, ...COUNTS]) {
      for (const round of upTo(40)) expect(rotated(upTo(count), round)).to.have.members(upTo(count));
    }
  });

  it('gives each of N systems every position in N rounds', () => {
    for (const count of COUNTS) {
      const orders = ordersOf(count, 2 * count);
      for (const square of [orders.slice(0, count), orders.slice(count)]) {
        for (const position of upTo(count)) expect(square.map((order) => order[position])).to.have.members(upTo(count));
      }
    }
  });

  it('lets each system follow every other equally often in a cycle', () => {
    for (const count of COUNTS) {
      const repeats = count % 2 === 0 ? 1 : 2;
      const predecessorsOf = (system: number): number[] =>
        ordersOf(count, repeats * count).flatMap((order) => order[order.indexOf(system) - 1] ?? []);
      for (const system of upTo(count)) {
        const others = upTo(count).filter((other) => other !== system);
        expect(predecessorsOf(system)).to.have.members(upTo(repeats).flatMap(() => others));
      }
    }
  });

  it('alternates two systems', () => {
    expect(ordersOf(2, 4).flat()).to.deep.equal([0, 1, 1, 0, 0, 1, 1, 0]);
  });
});
