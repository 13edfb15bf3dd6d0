import { expect } from 'chai';
import {
  type BrowserClientOptions,
  clientStream,
  createClient,
  defineService,
  serverStream,
} from '../../../../src/entries/browser.js';
import { END_STREAM, encodeEnvelope, readEnvelopes } from '../../../../src/http/browser/envelope.js';

const Feed = defineService('feed', { follow: serverStream<number, number>({ resume: (_, last) => last }) });

describe('a subscription of the browser client', () => {
  const realSetTimeout = setTimeout;

  // No test waits for a backoff or a silence.
  beforeEach(() => {
    Object.assign(globalThis, { setTimeout: (run: () => void) => realSetTimeout(run, 0) });
  });
  afterEach(() => {
    Object.assign(globalThis, { setTimeout: realSetTimeout });
  });

  /** Returns the first message, or the error, of a subscription whose second request succeeds. */
  function outcomeAfter(first: (init: RequestInit) => Response): Promise<unknown> {
    const second = () => new Response(Buffer.concat([encodeEnvelope(0, '1'), encodeEnvelope(END_STREAM, '{}')]));
    const answers = [first, second];
    const client = createClient({ fetch: async (_, init) => answers.shift()!(init) });
    const messages = client.service(Feed).follow(0)[Symbol.asyncIterator]();
    return messages.next().then(({ value }) => value, String);
  }

  it('reconnects after any status with which a proxy reports that the gateway is down', async () => {
    for (const status of [500, 502, 503, 504, 521, 530]) {
      expect(await outcomeAfter(() => new Response('<html>', { status }))).to.equal(1);
    }
  });

  it('ends at a status that a retry would not change', async () => {
    for (const status of [401, 404, 413, 501]) {
      expect(await outcomeAfter(() => new Response('<html>', { status }))).to.equal(`GatewayError: HTTP ${status}`);
    }
  });

  it('reconnects when the connection dies between the headers and the first keep-alive', async () => {
    const silent = ({ signal }: RequestInit) =>
      new ReadableStream({ start: (body) => signal!.addEventListener('abort', () => body.error(signal!.reason)) });
    expect(await outcomeAfter((init) => new Response(silent(init)))).to.equal(1);
  });
});

describe('the request of the browser client', () => {
  const Rows = defineService('rows', { find: serverStream<unknown, string>(), put: clientStream<unknown, string>() });
  let headers: Headers;

  /** Its calls return the JSON of the messages that they have sent. */
  function rows(options?: BrowserClientOptions) {
    const fetch = async (_: string, init: RequestInit): Promise<Response> => {
      headers = new Headers(init.headers);
      const texts: string[] = [];
      for await (const { text } of readEnvelopes((init.body as Blob).stream())) texts.push(text);
      const reply = encodeEnvelope(0, JSON.stringify(texts.join()));
      return new Response(Buffer.concat([reply, encodeEnvelope(END_STREAM, '{}')]));
    };
    return createClient({ ...options, fetch }).service(Rows);
  }

  it('has the input of a server stream as it was at the call', async () => {
    const query = { page: 1 };
    const replies = rows().find(query)[Symbol.asyncIterator]();
    query.page = 2;
    expect((await replies.next()).value).to.equal('{"page":1}');
    await replies.return?.();
  });

  it('has the messages of an array as they were at the call', async () => {
    const row = { id: 2 };
    const batch = [{ id: 1 }, row, Promise.resolve(3)];
    const sent = rows().put(batch);
    row.id = 0;
    batch.length = 0;
    expect(await sent).to.equal('{"id":1},{"id":2},3');
  });

  it('is not empty because an earlier call has read its stream or generator', async () => {
    function* generate() {
      yield 1;
    }
    for (const input of [new Blob(['a']).stream(), generate()]) {
      await rows().put(input);
      expect(await rows().put(input).catch(String)).to.include('an earlier call has read this input');
    }
  });

  it('does not share a generator with a concurrent call', async () => {
    const input = (function* () {
      yield* [1, 2];
    })();
    const [first, second] = await Promise.all([rows().put(input), rows().put(input).catch(String)]);
    expect(first).to.equal('1,2');
    expect(second).to.include('an earlier call has read this input');
  });

  it('does not consist of the characters of a string', async () => {
    expect(await rows().put('ab').catch(String)).to.include('a string is one message');
  });

  it("has a call's header instead of the shared one, whatever their case", async () => {
    const { put } = rows({ headers: { 'X-Tenant': 'shared', 'X-Language': 'en' } });
    for (const own of [{ 'x-tenant': 'own' }, new Headers({ 'x-tenant': 'own' }) as never]) {
      await put([], { headers: own });
      expect([headers.get('x-tenant'), headers.get('x-language')]).to.deep.equal(['own', 'en']);
    }
  });
});
