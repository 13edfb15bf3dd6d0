import { expect } from 'chai';
import { linkSignals } from '../../../src/base/index.js';

describe('linked signals', () => {
  it('are aborted with the first of their sources, for its reason', () => {
    const [first, second] = [new AbortController(), new AbortController()];
    const links = [linkSignals(first.signal, second.signal), linkSignals(second.signal)];
    second.abort('why');
    expect(links.map(({ signal }) => signal.reason)).to.deep.equal(['why', 'why']);
    expect(linkSignals(first.signal, second.signal).signal.reason, 'a source that was aborted before').to.equal('why');
  });

  it('are not aborted once unlinked, while the others are', () => {
    const source = new AbortController();
    const [left, kept] = [linkSignals(source.signal), linkSignals(source.signal)];
    left.unlink();
    left.unlink();
    source.abort();
    expect([left.signal.aborted, kept.signal.aborted]).to.deep.equal([false, true]);
  });

  it('share one listener per source, which is removed with the last of them', () => {
    const { signal } = new AbortController();
    let listeners = 0;
    const { addEventListener, removeEventListener } = signal;
    signal.addEventListener = (...args: Parameters<typeof addEventListener>) => {
      listeners += 1;
      addEventListener.apply(signal, args);
    };
    signal.removeEventListener = (...args: Parameters<typeof removeEventListener>) => {
      listeners -= 1;
      removeEventListener.apply(signal, args);
    };
    const links = Array.from({ length: 100 }, () => linkSignals(signal));
    expect(listeners).to.equal(1);
    for (const { unlink } of links) unlink();
    expect(listeners).to.equal(0);
  });
});
