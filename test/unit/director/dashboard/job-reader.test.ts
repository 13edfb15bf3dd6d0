import { expect } from 'chai';
import { nodeId, RpcError } from '../../../../src/base/index.js';
import { LeaderJobReader } from '../../../../src/director/dashboard/job-reader.js';
import { type JobRequest, REJECTED_INPUT_MESSAGE } from '../../../../src/jobs/protocol/index.js';
import { toBytes } from '../../../../src/jobs/protocol/messages.js';

const VIEWER = { role: 'client', id: nodeId('shop'), notAfterMs: 0, fingerprint: '' } as const;
const SECRET = 'hunter2';
const CRASH = { reason: 'HANDLER_FAILED', message: SECRET, cause: SECRET, stack: SECRET, details: [SECRET] };
const REJECTION = { ...CRASH, reason: 'INPUT_INVALID' };

describe("the dashboard's job reader", () => {
  function readerOf(answer: (request: JobRequest) => unknown, { signal } = new AbortController()): LeaderJobReader {
    return new LeaderJobReader({ request: async (request) => answer(request) }, VIEWER, signal);
  }

  const open = (update: object) => readerOf(() => update).open('pay.charge', 'a');

  it('hides the input and all errors if the job or any attempt was rejected', async () => {
    const input = toBytes(SECRET, 'input');
    for (const update of [
      { input, status: { error: REJECTION } },
      { input, status: { error: CRASH }, attempts: [{ error: REJECTION }, { error: CRASH }] },
    ]) {
      expect(JSON.stringify(await open(update)))
        .to.include(REJECTED_INPUT_MESSAGE)
        .and.not.include(SECRET);
    }
    expect(await open({ input, status: { error: CRASH } })).to.nested.include({ 'input.json': `"${SECRET}"` });
  });

  it('hides a rejected input that the leader lists', async () => {
    const queues = await readerOf(() => [{ failures: [{ error: REJECTION }] }]).queues();
    expect(JSON.stringify(queues)).to.include(REJECTED_INPUT_MESSAGE).and.not.include(SECRET);
  });

  it('names a child whose input was rejected, but hides the reason', async () => {
    const child = { method: 'pay.book', id: 'a/1' };
    const parent = await open({ status: { error: { ...REJECTION, child } } });
    expect(parent?.error?.child).to.deep.equal(child);
    const reader = readerOf(() => [{ ...child, error: REJECTION }]);
    const children = await reader.children({ method: 'pay.charge', id: 'a' });
    const listed = await reader.list({ method: 'pay.book', after: 0 });
    for (const shown of [parent, children, listed])
      expect(JSON.stringify(shown)).to.include('a/1').and.not.include(SECRET);
  });

  it('opens a job whose values are too large or cannot be decoded', async () => {
    const job = await open({ status: {}, input: Uint8Array.of(0x92), output: toBytes('x'.repeat(70_000), 'output') });
    expect(job?.input).to.have.keys('omitted');
    expect(job?.output).to.have.keys('omitted');
  });

  it('opens a job without its input if the viewer may not read that', async () => {
    const reader = readerOf(({ input, peer }) => {
      expect(peer).to.equal(VIEWER);
      if ('withInput' in (input as object)) throw RpcError.of('FORBIDDEN', 'not the submitter');
      return { status: { state: 'failed' } };
    });
    expect(await reader.open('pay.charge', 'a'))
      .to.include({ state: 'failed' })
      .and.have.nested.property('input.omitted');
  });

  it('stops a search when the viewer has disconnected', async () => {
    const closed = new AbortController();
    const operations: string[] = [];
    const reader = readerOf(({ operation }) => {
      operations.push(operation);
      closed.abort();
      return [{ method: 'pay.charge', failures: [] }];
    }, closed);
    await reader.search('a').catch(() => undefined);
    expect(operations).to.deep.equal(['queues']);
  });
});
