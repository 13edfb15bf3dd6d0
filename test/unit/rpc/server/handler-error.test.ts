import { expect } from 'chai';
import { adoptError, asOperationError, isInternalError, operationError, RpcError } from '../../../../src/base/index.js';
import { errorForCaller } from '../../../../src/rpc/channel/owned-stream.js';
import { errorOfHandler as told } from '../../../support/handler-error.js';

describe('the error of a handler', () => {
  it('does not expose the message of an error that is not an RpcError', () => {
    expect(told(new Error('secret'))).to.include({ reason: 'HANDLER_FAILED', maybeExecuted: true });
    expect(told(new Error('secret')).message).to.not.include('secret');
  });

  it('is passed on as it is when the handler made it', () => {
    for (const reason of ['FORBIDDEN', 'INPUT_INVALID', 'OUTPUT_INVALID', 'APPLICATION'] as const) {
      const thrown = RpcError.of(reason, 'no');
      expect(told(thrown), reason).to.include({ ...thrown, message: 'no' });
    }
  });

  it('of an operation keeps its code and reason, but never makes the call safe to retry', () => {
    for (const reason of ['KV_INVALID', 'DEADLINE', 'APPLICATION'] as const) {
      const nested = operationError(reason, 'no', { retryable: true, maybeExecuted: false, details: 1 });
      const frozen = asOperationError(Object.freeze(nested.copy({ maybeExecuted: false })));
      for (const thrown of [nested, nested.copy(), nested.copy({ retryable: true }, 'no'), frozen]) {
        const { code } = nested;
        expect(told(thrown), reason).to.include({ code, reason, maybeExecuted: true });
        expect(thrown.maybeExecuted).to.equal(false);
      }
    }
  });

  it('of an operation is recognised if another copy of the package has created it', async () => {
    const url = new URL('../../../../src/base/errors/errors.js?copy', import.meta.url);
    const other: typeof import('../../../../src/base/errors/errors.js') = await import(url.href);
    expect(other.RpcError).to.not.equal(RpcError);
    expect(told(other.operationError('FORBIDDEN', 'no').copy())).to.include({ maybeExecuted: true });
    expect(told(other.RpcError.of('FORBIDDEN', 'no'))).to.include({ maybeExecuted: false });
  });

  it('of an operation becomes the handler’s own rejection in a copy with maybeExecuted: false', () => {
    const thrown = operationError('APPLICATION', 'no').copy({ maybeExecuted: false });
    expect(told(thrown)).to.equal(thrown);
  });

  it('keeps its identity and its public text when the same object fails an operation', () => {
    for (const convert of [adoptError, errorForCaller, RpcError.from]) {
      const shared = RpcError.of('INPUT_INVALID', 'no');
      expect(convert(shared), convert.name).to.equal(shared);
      expect(isInternalError(told(shared)), convert.name).to.equal(false);
    }
  });

  it('of a client interceptor keeps its class and text, but never makes the call safe to retry', () => {
    class RowError extends RpcError {
      readonly row = 3;
    }
    for (const reason of ['INPUT_INVALID', 'UNAUTHENTICATED', 'APPLICATION'] as const) {
      const caught = errorForCaller(Object.freeze(new RowError('ABORTED', 'no', { reason })));
      expect(caught, reason).to.be.instanceOf(RowError).and.include({ row: 3 });
      expect(told(caught).maybeExecuted, reason).to.equal(true);
      expect(isInternalError(told(caught)), reason).to.equal(false);
    }
  });

  it('of a forwarded request is passed on by the framework’s own handlers', () => {
    const thrown = operationError('FORBIDDEN', 'no');
    expect(told(thrown, 'flotilla.metadata.execute')).to.equal(thrown);
  });

  it('of a director is passed on as it is', () => {
    for (const reason of ['NOT_LEADER', 'NO_LEADER', 'LEASE_UNKNOWN', 'KV_INVALID'] as const) {
      const thrown = RpcError.of(reason, 'no');
      expect(told(thrown, 'flotilla.metadata.execute'), reason).to.equal(thrown);
    }
  });

  it('that a worker got from the metadata does not claim that the call was not executed', () => {
    // Otherwise the client would retry a call whose handler may have had effects before it called a director.
    const thrown = RpcError.of('NO_LEADER', 'one is being elected');
    expect(thrown.maybeExecuted).to.equal(false);
    expect(told(thrown)).to.include({ reason: 'NO_LEADER', retryable: true, maybeExecuted: true });
  });

  it('from a node that the handler called does not count against the node that it runs on', () => {
    const thrown = RpcError.of('HANDLER_FAILED', 'the handler of db.get failed');
    expect(told(thrown)).to.include({ reason: 'APPLICATION', code: 'INTERNAL', message: thrown.message });
    const refused = RpcError.of('UNAUTHENTICATED', 'the certificate has expired');
    expect(told(refused)).to.include({ reason: 'APPLICATION', code: 'UNAUTHENTICATED', maybeExecuted: true });
  });

  it('of a nested call does not refer to the caller’s connection: its worker is not to blame', () => {
    for (const reason of ['CONNECTION_LOST', 'NOT_CONNECTED', 'DRAINING', 'NO_WORKER', 'CLOSED'] as const) {
      const thrown = RpcError.of(reason, 'the database is away', { details: { shard: 1 }, retryAfterMs: 5 });
      const { code, retryable } = thrown;
      const expected = { reason: 'APPLICATION', code, retryable, maybeExecuted: true, retryAfterMs: 5 };
      expect(told(thrown), reason).to.include({ ...expected, message: 'the database is away' });
      expect(told(thrown).details, reason).to.deep.equal({ shard: 1 });
    }
  });

  it('reports that the call was executed when a nested one timed out, or was cancelled or rejected', () => {
    for (const reason of ['DEADLINE', 'CANCELLED_BY_CALLER', 'OVERLOADED'] as const) {
      const thrown = RpcError.of(reason, 'too late', { maybeExecuted: false });
      expect(told(thrown), reason).to.include({ reason, maybeExecuted: true, message: 'too late' });
    }
  });
});
