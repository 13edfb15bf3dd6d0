import { expect } from 'chai';
import { httpRejection } from '../../../src/observability/http-access.js';

describe('the token of the HTTP endpoint', () => {
  function statusOf(path: string, authorization?: string): number {
    const request = { socket: {}, headers: { host: 'localhost', authorization } };
    return httpRejection({ host: 'localhost', token: 'secret' }, request as never, path)?.status ?? 200;
  }

  it('is needed for every path but the three probes', () => {
    const probes = ['/livez', '/readyz', '/healthz'];
    const others = ['', '/', '/metrics', '/live', '/livez/', '/readyz/../status', '/healthz2', '/a/livez', '/LIVEZ'];
    expect([...probes, ...others].filter((path) => statusOf(path) !== 401)).to.eql(probes);
  });

  it('must be exact', () => {
    const wrong = ['', 'Bearer ', 'Bearer secre', 'Bearer secret2', 'Bearer SECRET', 'Basic secret', 'secret'];
    expect(['Bearer secret', ...wrong].filter((header) => statusOf('/metrics', header) !== 401)).to.eql([
      'Bearer secret',
    ]);
  });
});
