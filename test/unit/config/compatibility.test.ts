import { expect } from 'chai';
import { parseConfig } from '../../../src/config/index.js';
import { RpcChannel, RpcServer } from '../../../src/entries/transport.js';
import { Cluster, ClusterClient, Director, Worker } from '../../../src/index.js';
import { temporaryDirectory } from '../../support/certs.js';
import { rejects } from '../../support/rejects.js';

describe('the removed setting compatibility', () => {
  const { env } = process;
  afterEach(() => {
    process.env = env;
  });

  // With this mistake, which is checked after the setting, no node opens a socket.
  const rpc = { lanes: 0 };
  const tls = { caFile: 'ca.crt', certFile: 'a.crt', keyFile: 'a.key' };
  const starts: Record<string, (options: object) => Promise<unknown>> = {
    director: (options) =>
      Director.start({ tls, listen: '127.0.0.1:0', dataDir: temporaryDirectory(), rpc, ...options } as never),
    worker: (options) => Worker.start({ tls, join: '127.0.0.1:1', services: [], rpc, ...options } as never),
    client: (options) => ClusterClient.connect({ tls, directors: '127.0.0.1:1', rpc, ...options } as never),
    'local cluster': (options) => Cluster.local({ services: [], rpc, ...options }),
  };
  for (const [role, start] of Object.entries(starts)) {
    it(`stops a ${role} with the upgrade step, as an option or a variable`, async () => {
      await rejects(start({ compatibility: '0.5' }), /option compatibility is "0.5".*matchBy: 'id'/);
      process.env = { FLOTILLA_COMPATIBILITY: '0.3' };
      await rejects(start({}), /FLOTILLA_COMPATIBILITY is "0.3".*matchBy: 'id'/);
    });

    it(`is ignored by a ${role} if it has its default value`, async () => {
      process.env = { FLOTILLA_COMPATIBILITY: '0.6' };
      await rejects(start({ compatibility: '0.6' }), /^option rpc.lanes is 0/);
    });
  }

  it('stops a standalone server or channel', () => {
    for (const Standalone of [RpcServer, RpcChannel]) {
      expect(() => new Standalone({ compatibility: '0.4' } as never)).to.throw('option compatibility is "0.4"');
    }
  });

  it('is rejected in a file, unless it has its default value', () => {
    expect(() => parseConfig('compatibility = "0.4"', 'a.toml')).to.throw(/a.toml: option compatibility .*matchBy/);
    expect(parseConfig('compatibility = "0.6"', 'a.toml').options).to.deep.equal({});
  });
});
