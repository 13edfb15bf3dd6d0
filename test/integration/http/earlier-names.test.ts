import { expect } from 'chai';
import { createGateway, type GatewayOptions } from '../../../src/http/index.js';
import {
  Cluster,
  type ClusterClient,
  defineService,
  implement,
  type ServerInterceptor,
  silentLogger,
  unary,
} from '../../../src/index.js';

const Media = defineService('media', { thumbnail: unary({ earlierNames: ['thumb', 'images.resize'] }) });

describe('an earlier name at the gateway', () => {
  let cluster: Cluster;
  let client: ClusterClient;

  before(async () => {
    const seenNames: ServerInterceptor =
      (_next, { name }) =>
      (_input, { method }) => [name, method];
    cluster = await Cluster.local({ workers: 0, services: [], logger: silentLogger });
    await cluster.addWorker({ services: [implement(Media, { thumbnail: () => [] })], interceptors: [seenNames] });
    client = await cluster.client();
  });
  after(() => cluster.close());

  async function request(options: GatewayOptions, path: string, init: RequestInit = POST) {
    const checked: string[] = [];
    const authenticate = (_request: Request, method: string): string => {
      checked.push(method);
      return 'ada';
    };
    const gateway = createGateway(client, { authenticate, logger: silentLogger, ...options });
    const response = await gateway(new Request(`http://localhost${path}`, init));
    return { status: response.status, body: (await response.json()) as Record<string, string>, checked };
  }

  it('is checked under the current name by authenticate and interceptors, however the method is exposed', async () => {
    const name = 'media.thumbnail';
    for (const entry of [Media, 'media.*', name]) {
      for (const path of ['/media/thumb', '/images/resize']) {
        expect(await request({ services: [entry] }, path)).to.deep.equal({
          status: 200,
          body: [name, name],
          checked: [name],
        });
      }
    }
  });

  it('keeps working in an old list, and exposes nothing else', async () => {
    const options = { services: ['media.thumb'] };
    expect(await request(options, '/media/thumb')).to.deep.include({ status: 200, checked: ['media.thumb'] });
    for (const path of ['/media/thumbnail', '/images/resize'])
      expect(await request(options, path)).to.include({ status: 404 });
  });

  it("keeps a job's URL valid", async () => {
    const submit = { ...POST, headers: { ...POST.headers, prefer: 'respond-async' } };
    const { body } = await request({ services: ['media.thumb'], jobs: ['media.thumb'] }, '/media/thumb', submit);
    const found = await request({ services: [Media], jobs: ['media.thumbnail'] }, body.path!, {});
    expect(found).to.deep.include({ status: 200, checked: ['media.thumbnail'] });
    expect(found.body.id).to.equal(body.id);
  });

  it('is rejected if another method has it', () => {
    const services = [Media, defineService('images', { resize: unary() })];
    expect(() => createGateway(client, { services })).to.throw('images.resize both as an earlier name');
  });
});

const POST = { method: 'POST', body: '{}', headers: { 'content-type': 'application/json' } };
