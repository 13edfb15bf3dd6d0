import { expect } from 'chai';
import { createClient, defineService, serverStream } from '../../../../src/entries/browser.js';
import { END_STREAM, encodeEnvelope } from '../../../../src/http/browser/envelope.js';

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
