import { X509Certificate } from 'node:crypto';
import { expect } from 'chai';
import { setOrigin } from '../../../src/base/index.js';
import { readFingerprints } from '../../../src/certs/index.js';
import type { ErrorJson } from '../../../src/http/browser/gateway-error.js';
import { publicError } from '../../../src/http/errors.js';
import { type ClusterClient, RpcError, silentLogger } from '../../../src/index.js';
import { until } from '../cluster/support.js';
import { post, Site, Web } from './support.js';

const ASYNC = { prefer: 'respond-async' };

describe('a gateway that the cluster denies', () => {
  const site = new Site();
  before(() => site.start());
  after(() => site.close());

  /** @param jobPath tests jobs too. With a revoked certificate, they fail only when the search for the leader has timed out. */
  async function expectUnavailable(client: ClusterClient, jobPath?: string): Promise<void> {
    const warnings: unknown[] = [];
    const logger = { ...silentLogger, warn: ({ failureId }: { failureId?: string }) => void warnings.push(failureId) };
    const url = await site.gateway({ jobs: ['test.web.echo'], logger }, client);
    const asking = (ask: () => Promise<unknown>) =>
      site.gateway({ logger, authenticate: () => ask().then(() => 'ann') }, client);
    const requests = {
      call: () => post(`${url}/test.web/echo`),
      upload: () => post(`${url}/test.web/collect`, '1', { 'content-type': 'application/x-ndjson' }),
      ...(jobPath && { submit: () => post(`${url}/test.web/echo`, '{}', ASYNC), job: () => fetch(url + jobPath) }),
      "authenticate's call": async () => post(`${await asking(() => client.service(Web).echo(1))}/test.web/echo`),
      "authenticate's read": async () => post(`${await asking(() => client.metadata.get('session'))}/test.web/echo`),
    };
    for (const [name, send] of Object.entries(requests)) {
      const response = await send();
      const error = (await response.json()) as ErrorJson;
      expect([response.status, error.code, error.flotilla?.maybeExecuted], name).to.eql([503, 'unavailable', false]);
      expect(JSON.stringify(error), name).not.to.match(/gw-|call:|UNAUTHENTICATED/);
      expect(warnings, name).to.include(error.flotilla?.failureId);
    }
    const events = await post(`${url}/test.web/count`, '{"to":1}', { accept: 'text/event-stream' });
    expect(await events.text()).to.include('"code":"unavailable"');
  }

  async function connect(id: string) {
    const tls = await site.cluster.tls('client', id);
    const client = await site.cluster.client({ tls });
    const url = await site.gateway({ jobs: ['test.web.echo'], authenticate: () => 'ann' }, client);
    const { path } = (await (await post(`${url}/test.web/echo`, '{}', ASYNC)).json()) as { path: string };
    const failsWith = (reason: string) => () =>
      client
        .service(Web)
        .echo(1)
        .then(
          () => false,
          (error: RpcError) => error.reason === reason,
        );
    return { tls, client, path, failsWith };
  }

  it('responds with 503, and logs the cause, if it lacks permissions', async () => {
    const { client, path, failsWith } = await connect('gw-restricted');
    await site.client.admin.setAccess('client:gw-restricted', []);
    await until(failsWith('FORBIDDEN'));
    await expectUnavailable(client, path);
  });

  it('responds with 503, and logs the cause, if its certificate is revoked', async () => {
    const { tls, client, failsWith } = await connect('gw-revoked');
    await site.client.admin.denyCertificate(readFingerprints(new X509Certificate(String(tls.cert))).keyFingerprint);
    await until(failsWith('UNAUTHENTICATED'));
    await expectUnavailable(client);
  });

  it("does not blame the user for the rejected certificate of a handler's nested call", () => {
    const passedOn = setOrigin(new RpcError('UNAUTHENTICATED', 'cannot connect to w2'), 'cluster');
    expect(publicError(passedOn)).to.include({ code: 'UNAVAILABLE', maybeExecuted: true });
  });
});
