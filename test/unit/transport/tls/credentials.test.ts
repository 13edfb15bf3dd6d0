import { expect } from 'chai';
import { silentLogger } from '../../../../src/base/index.js';
import { SimulatedClock } from '../../../../src/testing/index.js';
import { EndpointCredentials } from '../../../../src/transport/tls/credentials.js';
import { loadTlsMaterial, type TlsMaterial } from '../../../../src/transport/tls/key-material.js';
import { authority, issue } from '../../../support/pki.js';

type Pem = Record<'ca' | 'cert' | 'key', string>;

/** Credentials without a TLS library. */
class Credentials extends EndpointCredentials {
  static async of(pem: Pem): Promise<Credentials> {
    const clock = new SimulatedClock({ wallStartMs: Date.now() });
    return new Credentials(pem, clock, silentLogger, await loadTlsMaterial(pem, clock), new Uint8Array(48));
  }

  async replace(pem: Pem): Promise<void> {
    await this.adopt((await Credentials.of(pem)).material);
  }

  protected async adopt(material: TlsMaterial): Promise<void> {
    this.use(material);
  }

  protected sealTicketsWith(): void {}
}

describe("the owner of a client's TLS sessions", () => {
  it('changes with its certificate, its intermediates and its CAs, but not with their order', async () => {
    const [root, second] = [await authority('root'), await authority('second')];
    const by = await authority('middle', root);
    const renewedBy = await authority('middle', root, { key: by.key });
    const [own, renewed] = [
      await issue({ role: 'client', id: 'c1', by }),
      await issue({ role: 'client', id: 'c1', by }),
    ];
    const first = { ca: root.pem + second.pem, cert: own.cert + by.pem, key: own.key };
    const changes = {
      certificate: { cert: renewed.cert + by.pem, key: renewed.key },
      intermediate: { cert: own.cert + renewedBy.pem },
      authorities: { ca: root.pem },
      order: { ca: second.pem + root.pem },
    };
    const changed: string[] = [];
    for (const [name, change] of Object.entries(changes)) {
      const credentials = await Credentials.of(first);
      const before = credentials.sessionOwner;
      await credentials.replace({ ...first, ...change });
      if (credentials.sessionOwner !== before) changed.push(name);
    }
    expect(changed).to.eql(['certificate', 'intermediate', 'authorities']);
  });
});
