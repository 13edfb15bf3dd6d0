import { expect } from 'chai';
import { Listeners } from '../../../src/base/index.js';

describe('Listeners', () => {
  it('are called with each event until they are removed', () => {
    const listeners = new Listeners<[event: string]>();
    const received: string[] = [];
    const remove = listeners.add((event) => received.push(`first ${event}`));
    listeners.add((event) => received.push(`second ${event}`));
    listeners.emit('a');
    remove();
    listeners.emit('b');
    listeners.clear();
    listeners.emit('c');
    expect(received).to.deep.equal(['first a', 'second a', 'second b']);
  });

  it('may add and remove each other during an event', () => {
    const listeners = new Listeners();
    const received: string[] = [];
    listeners.add(() => {
      received.push('first');
      removeSecond();
      listeners.add(() => received.push('added'));
    });
    const removeSecond = listeners.add(() => received.push('second'));
    listeners.emit();
    expect(received).to.deep.equal(['first']);
  });
});
