import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import {
  ClusterClient,
  Director,
  defineService,
  formatAddress,
  formatMetrics,
  type NodeRole,
  silentLogger,
  unary,
} from '../../../src/index.js';
import { type Authority, authority, issue } from '../../support/pki.js';
import { rejects } from '../../support/rejects.js';

const Work = defineService('work', { run: unary<void, void>() });
const EXPIRED = { notAfter: new Date(Date.now() - 60_000) };

/** The CA that has issued a node's certificate, and the content of its CA file. */
type Files = readonly [by: Authority, ...trusted: Authority[]];

for (const protocol of ['quic', 'tcp'] as const) {
  describe(`the expiry of a CA, over ${protocol}`, () => {
    let director: Director;
    let log = '';
    const write = (_fields: object, message: string): void => {
      log += `${message}\n`;
    };
    const logger = { ...silentLogger, warn: write, error: write, child: () => logger };

    async function optionsOf(role: NodeRole, [by, ...trusted]: Files) {
      const { cert, key } = await issue({ role, id: role, by });
      const tls = { ca: trusted.map(({ pem }) => pem).join(''), cert: cert + by.pem, key };
      return { tls, logger, transport: { protocol } };
    }

    async function start(...files: Files): Promise<void> {
      log = '';
      director = await Director.start({ listen: '127.0.0.1:0', ...(await optionsOf('director', files)) });
    }

    async function connect(...files: Files): Promise<void> {
      const options = await optionsOf('client', files);
      await (await ClusterClient.connect({ directors: formatAddress(director.address), ...options })).close();
    }

    afterEach(() => director?.close());

    it('is announced in the log, the metrics and the status', async () => {
      const seconds = Math.floor(Date.now() / 1_000) + 3.5 * 86_400;
      const root = await authority('Root');
      await start(await authority('Sub', root, { notAfter: new Date(seconds * 1_000) }), root);
      expect(log).to.include('the intermediate CA "CN=Sub" of this node expires in 3 d');
      expect(await formatMetrics(director))
        .to.include(`flotilla_certificate_expiry_timestamp_seconds ${seconds}\n`)
        .and.include(`flotilla_ca_expiry_timestamp_seconds{kind="intermediate",subject="CN=Sub"} ${seconds}\n`);
      expect(director.status().issuerExpiry?.notAfterMs).to.equal(seconds * 1_000);
    });

    it('names an expired root in the log, the readiness and the error of a caller', async () => {
      const root = await authority('Root', undefined, EXPIRED);
      await start(root, root);
      expect(log).to.include('the root CA "CN=Root" of this node has expired');
      await rejects(connect(root, root), /the root CA "CN=Root" expired at .*: renew or replace that CA/);
      expect(director.notReady()).to.include('the root CA "CN=Root" expired at');
    });

    it('names an expired intermediate that only the peer has', async () => {
      const root = await authority('Root');
      await start(await authority('Sub', root, EXPIRED), root);
      await rejects(connect(root, root), /certificate of director director .* "CN=Sub" expired at/);
    });

    it('names an expired intermediate that only the caller has', async () => {
      const root = await authority('Root');
      await start(root, root);
      await rejects(
        connect(await authority('Sub', root, EXPIRED), root),
        /chain of this node, the intermediate CA "CN=Sub" expired at/,
      );
    });

    it('is named in the error of a call that finds no worker afterwards', async () => {
      const root = await authority('Root');
      await start(root, root);
      const listen = formatAddress(director.address);
      await using client = await ClusterClient.connect({
        directors: listen,
        ...(await optionsOf('client', [root, root])),
      });
      await director.close();
      const expired = await authority('Sub', root, EXPIRED);
      director = await Director.start({ listen, ...(await optionsOf('director', [expired, root])) });
      const failure = () =>
        client
          .service(Work)
          .run()
          .then(() => '', String);
      while (!(await failure()).includes('expired')) await sleep(20);
      expect(await failure()).to.match(/no worker serves work.run; .*"CN=Sub" expired at/);
    });

    it('stops only QUIC if another root has signed the CA too', async () => {
      const roots = [await authority('Old'), await authority('New')] as const;
      const expired = await authority('Sub', roots[0], EXPIRED);
      const files = [expired, ...roots, expired, await authority('Sub', roots[1], { key: expired.key })] as const;
      // BoringSSL tries only the first issuer.
      if (protocol === 'quic') await rejects(start(...files), /certificate_expired/);
      else {
        await start(...files);
        await connect(...files);
        expect(String(director.notReady())).to.not.include('expired');
      }
    });

    it('is not searched for endlessly among CAs that have signed each other', async () => {
      const [a, b] = [await authority('A'), await authority('B')];
      const crossed = [await authority('A', b, { key: a.key }), await authority('B', a, { key: b.key })];
      await start(await authority('Sub', a, EXPIRED), a);
      await rejects(connect(a, ...crossed, a, b), /certificate/);
    });

    it('has no effect once its renewal is appended to the CA file', async () => {
      const old = await authority('Root', undefined, EXPIRED);
      const renewed = await authority('Root', undefined, { key: old.key });
      await start(old, old, renewed);
      await connect(old, old, renewed);
      expect(log).to.not.include('expire');
    });
  });
}
