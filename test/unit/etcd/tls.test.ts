import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { duplexPair } from 'node:stream';
import { connect } from 'node:tls';
import { expect } from 'chai';
import { type Clock, silentLogger } from '../../../src/base/index.js';
import { TlsAcceptor } from '../../../src/etcd/tls.js';
import { systemClock } from '../../../src/system/index.js';
import { temporaryDirectory } from '../../support/certs.js';
import { type Authority, authority, issue } from '../../support/pki.js';

describe('TLS of the etcd gateway', () => {
  it('keeps its certificate when a renewal lacks its intermediate', async () => {
    const dir = temporaryDirectory();
    const files = { caFile: join(dir, 'ca.crt'), certFile: join(dir, 'd1.crt'), keyFile: join(dir, 'd1.key') };
    const root = await authority('Root');
    const renew = async (by: Authority): Promise<void> => {
      const { cert, key } = await issue({ role: 'director', id: 'd1', by });
      writeFileSync(files.certFile, cert);
      writeFileSync(files.keyFile, key);
    };
    writeFileSync(files.caFile, root.pem);
    await renew(root);
    const reloads: (() => void)[] = [];
    const clock: Clock = Object.create(systemClock, {
      setTimer: { value: (_ms: number, reload: () => void) => void reloads.push(reload) },
    });
    const warned = Promise.withResolvers<object>();
    const acceptor = await TlsAcceptor.create({
      tls: files,
      clock,
      logger: { ...silentLogger, warn: warned.resolve },
      rejections: { add() {} },
      accept() {},
    });
    await renew(await authority('Intermediate', root));
    reloads[0]?.();
    expect(await warned.promise).to.have.nested.property('error.code', 'CERT_INVALID');

    const [near, far] = duplexPair();
    acceptor.accept(far as never, () => {});
    const own = await issue({ role: 'client', id: 'c1', by: root });
    const client = connect({ socket: near, ca: root.pem, servername: 'director.flotilla.internal', ...own });
    await once(client, 'secureConnect');
    expect(client.getPeerCertificate().issuer.CN).to.equal('Root');
    for (const side of [near, far]) side.destroy();
  });
});
