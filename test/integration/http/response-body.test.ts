import { expect } from 'chai';
import { createGateway, toNodeListener } from '../../../src/http/index.js';
import { silentLogger } from '../../../src/index.js';
import { until } from '../cluster/support.js';
import { failure, post, Site, Web } from './support.js';

type Wrapper = (response: Response) => Response | Promise<Response>;

const EVENTS = { accept: 'text/event-stream' };
const TWO_EVENTS = ':\n\ndata: {"n":1}\n\ndata: {"n":2}\n\nevent: end\ndata: {}\n\n';

const WRAPPERS: Record<string, Wrapper> = {
  'returns the response': (response) => response,
  'copies the response': (response) => new Response(response.body, response),
  'transforms the body': (response) => new Response(response.body!.pipeThrough(new TransformStream()), response),
  'clones the response': (response) => {
    void response.clone().body!.cancel();
    return response;
  },
};

describe('a server stream behind toNodeListener', () => {
  const site = new Site();
  const listener = (wrap: Wrapper) => {
    const gateway = createGateway(site.client, { services: [Web], logger: silentLogger });
    return toNodeListener(async (request) => await wrap(await gateway(request)));
  };
  const count = (url: string, input: object) => post(`${url}/test.web/count`, JSON.stringify(input), EVENTS);
  const cancelled = () => until(() => site.calls[0]?.signal.aborted === true);

  before(() => site.start());
  beforeEach(() => {
    site.calls.length = 0;
  });
  after(() => site.close());

  it('is written without reading its web stream', async () => {
    const forbidReads: Wrapper = (response) => {
      const reader = Object.assign(response.body!.getReader(), { read: () => expect.fail('the body was read') });
      Object.assign(response.body!, { getReader: () => reader });
      return response;
    };
    const url = await site.listen(listener(forbidReads));
    expect(await (await count(url, { to: 2 })).text()).to.equal(TWO_EVENTS);
  });

  for (const [name, wrap] of Object.entries(WRAPPERS)) {
    it(`is delivered and can be cancelled if a wrapper ${name}`, async () => {
      const url = await site.listen(listener(wrap));
      const quiet = await count(url, { to: 0, after: 'hang' });
      await until(() => site.calls.length > 0);
      await quiet.body!.cancel();
      await cancelled();
      expect(await (await count(url, { to: 2 })).text()).to.equal(TWO_EVENTS);
    });
  }

  it('continues after the chunks that a wrapper has read', async () => {
    const skipTwo: Wrapper = async (response) => {
      const reader = response.body!.getReader();
      await Promise.all([reader.read(), reader.read()]);
      reader.releaseLock();
      return response;
    };
    const url = await site.listen(listener(skipTwo));
    expect(await (await count(url, { to: 2 })).text()).to.equal('data: {"n":2}\n\nevent: end\ndata: {}\n\n');
  });

  it('ends if a wrapper has cancelled its body', async () => {
    const url = await site.listen(listener((response) => response.body!.cancel().then(() => response)));
    expect(await (await count(url, { to: 2 })).text()).to.equal('');
  });

  it('breaks the connection and cancels the call if a write throws', async () => {
    const serve = listener((response) => response);
    const url = await site.listen((request, response) => {
      const write = response.write.bind(response);
      response.write = (chunk: Buffer) => (chunk.includes('data') ? expect.fail('broken middleware') : write(chunk));
      serve(request, response);
    });
    const text = count(url, { to: 1, after: 'hang' }).then((response) => response.text());
    expect(await failure(text)).to.be.instanceOf(TypeError);
    await cancelled();
  });
});
