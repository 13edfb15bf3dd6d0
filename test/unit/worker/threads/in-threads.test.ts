import { expect } from 'chai';
import { defineService, implement, unary } from '../../../../src/rpc/index.js';
import { inProcesses, inThreads } from '../../../../src/worker/index.js';

describe('inThreads', () => {
  const Jobs = defineService('jobs', { run: unary() });
  const module = new URL('./handlers.js', import.meta.url);

  it('rejects a relative path, which would depend on the working directory', () => {
    expect(() => inThreads(Jobs, './handlers.js')).to.throw(/new URL/);
  });

  it('rejects an implementation instead of a service', () => {
    expect(() => inThreads(implement(Jobs, { run: () => 1 }) as never, module)).to.throw(/defineService/);
  });

  it('reads options that are given as text', () => {
    const declared = inThreads(Jobs, module, { threads: '4' as never, graceMs: '1m30s' });
    expect(declared).to.nested.include({ 'inThreads.threads': 4, 'inThreads.graceMs': 90_000 });
  });

  it('names an invalid or unknown option', () => {
    for (const threads of [0, 1.5, 2_000, Number.NaN]) {
      expect(() => inThreads(Jobs, module, { threads })).to.throw(/option threads is/);
    }
    expect(() => inThreads(Jobs, module, { graceMs: -1 })).to.throw(/option graceMs is -1/);
    expect(() => inThreads(Jobs, module, { killPrograms: true as never })).to.throw(/allowed: all, attached, none/);
    expect(() => inProcesses(Jobs, module, { killPrograms: 'all ' as never })).to.throw(
      'option killPrograms of inProcesses is "all "; allowed: all, attached, none',
    );
    expect(() => inThreads(Jobs, module, { size: 2 } as never)).to.throw(/unknown option size/);
    expect(() => inThreads(Jobs, module, 4 as never)).to.throw(/threads: 4/);
  });
});
