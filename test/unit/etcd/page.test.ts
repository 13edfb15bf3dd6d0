import { join } from 'node:path';
import { loadSync, type ServiceDefinition } from '@grpc/proto-loader';
import { expect } from 'chai';
import type { Callers } from '../../../src/etcd/auth/callers.js';
import type { EtcdContext } from '../../../src/etcd/context.js';
import { etcdMethods } from '../../../src/etcd/gateway.js';
import { JSON_PATHS } from '../../../src/etcd/http/paths.js';
import { PROJECT_ROOT, readProjectFile } from '../project/project-root.js';

describe('etcd: the calls of the official definitions', () => {
  const includeDirs = [join(PROJECT_ROOT, 'test/integration/etcd/api')];
  const official = loadSync(['rpc.proto', 'v3lock.proto', 'v3election.proto'], { includeDirs });
  const paths = Object.values(official)
    .filter((definition) => !('format' in definition))
    .flatMap((service) => Object.values(service as ServiceDefinition).map(({ path }) => path));
  const methods = etcdMethods({} as EtcdContext, {} as Callers);

  it('are served, except for one that no etcd release has', () => {
    expect(paths).to.have.length.greaterThan(40);
    expect(paths.filter((path) => !(path in methods))).to.deep.equal(['/etcdserverpb.KV/RangeStream']);
    expect(Object.keys(methods).filter((path) => !paths.includes(path))).to.deep.equal([]);
  });

  it('are all on the page about etcd clients, and have a JSON form', () => {
    const page = readProjectFile('book/src/guide/etcd.md');
    const missing = paths.filter((path) => !page.includes(`\`${path.split('/').at(-1)}\``));
    expect(missing).to.deep.equal([]);
    expect(Object.keys(methods).filter((path) => !Object.values(JSON_PATHS).includes(path))).to.deep.equal([]);
  });
});
