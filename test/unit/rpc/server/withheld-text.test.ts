import { inspect } from 'node:util';
import { expect } from 'chai';
import * as v from 'valibot';
import {
  asOperationError,
  clusterError,
  guardedLogger,
  nodeId,
  operationError,
  REASONS,
  RPC_REASONS,
  RpcError,
  type RpcReason,
  setCalledMethod,
  setOrigin,
  silentLogger,
} from '../../../../src/base/index.js';
import { unary, withErrors } from '../../../../src/rpc/index.js';
import { shedError } from '../../../../src/rpc/overload/errors.js';
import { FailureLog } from '../../../../src/rpc/server/failure-log.js';
import { handlerError } from '../../../../src/rpc/server/handler-error.js';
import { systemClock } from '../../../../src/system/index.js';
import { errorOfHandler } from '../../../support/handler-error.js';

describe('the text of an error that a handler passes on', () => {
  function passOn(thrown: RpcError, call = {}): { error: RpcError; logged: object[] } {
    const logged: object[] = [];
    const logger = { ...silentLogger, error: (fields: object) => void logged.push(fields) };
    return { error: errorOfHandler(thrown, 'demo.run', call, logger), logged };
  }
  const sent = ({ message, details }: RpcError): string => inspect([message, details]);
  const quoting = (reason: RpcReason) => operationError(reason, 'secret', { details: { right: 'read:secret' } });
  const reasons = Object.keys(RPC_REASONS) as RpcReason[];
  const isRejection = (reason: RpcReason) => reason === 'INPUT_INVALID' || REASONS[reason].code === 'PERMISSION_DENIED';
  const withheld = [
    ...reasons.filter((reason) => reason !== 'APPLICATION' && !isRejection(reason)).map(quoting),
    asOperationError(clusterError('UNAVAILABLE', 'secret', { retryable: true })),
    clusterError('FAILED_PRECONDITION', 'secret'),
    // As from the signal of a lock.
    RpcError.of('LOCK_LOST', 'the handler of secret failed'),
    quoting('NO_WORKER').copy({ maybeExecuted: false }, 'another secret'),
    RpcError.from(new Error('secret')),
    RpcError.from(new DOMException('secret', 'AbortError')),
  ];
  const received = (error: RpcError) => asOperationError(setCalledMethod(setOrigin(error, 'handler'), 'demo.inner'));

  for (const thrown of withheld) {
    it(`is logged once instead of sent for ${thrown.reason}`, () => {
      const { error, logged } = passOn(thrown);
      expect(sent(error)).not.to.include('secret');
      expect(error).to.include({
        code: thrown.code,
        retryable: thrown.retryable,
        maybeExecuted: true,
      });
      expect(error.reason).to.be.oneOf([thrown.reason, 'APPLICATION']);
      expect(logged).to.have.length(1);
      expect(logged[0]).to.include({ failureId: error.failureId, err: thrown });

      const next = passOn(asOperationError(error));
      expect([next.error.failureId, next.logged]).to.deep.equal([error.failureId, []]);
    });
  }

  it('is withheld although it is transient, if its cause is in a log', () => {
    const failureId = '0123456789abcdef';
    const { error } = passOn(asOperationError(clusterError('UNAVAILABLE', 'secret', { retryable: true, failureId })));
    expect(error).to.include({ failureId });
    expect(sent(error)).not.to.include('secret');
  });

  it("makes an invalid or denied request the service's failure, whoever has rejected it", () => {
    const rejections = [
      ...reasons.filter(isRejection).map(quoting),
      quoting('INPUT_INVALID').copy({ maybeExecuted: false }),
      received(RpcError.of('INPUT_INVALID', 'secret')),
      received(new RpcError('PERMISSION_DENIED', 'secret', { details: 'secret' })),
    ];
    for (const thrown of rejections) {
      const { error, logged } = passOn(thrown);
      expect(error).to.include({ code: 'INTERNAL', reason: 'HANDLER_FAILED', maybeExecuted: true });
      expect(sent(error)).to.include('throw a new RpcError').and.not.include('secret');
      expect(logged[0]).to.include({ failureId: error.failureId, err: thrown });
    }
  });

  it("stays for another handler's denial if the method declares its code", () => {
    const served = { definition: withErrors(unary(), { PERMISSION_DENIED: v.object({ role: v.string() }) }) };
    const denial = new RpcError('PERMISSION_DENIED', 'editors only', { details: { role: 'editor', row: 'secret' } });
    const { error, logged } = passOn(received(denial), { served });
    expect([error.code, error.message, error.details]).to.deep.equal([denial.code, 'editors only', { role: 'editor' }]);
    expect(logged).to.deep.equal([]);
    expect(passOn(quoting('FORBIDDEN'), { served }).error.reason).to.equal('HANDLER_FAILED');
  });

  it("is logged with a schema's message only at the level debug, to which the entry points", () => {
    const lines = { error: '', debug: '' };
    const logger = guardedLogger({
      ...silentLogger,
      error: (fields) => {
        lines.error += inspect(fields);
      },
      debug: (fields) => {
        lines.debug += inspect(fields);
      },
    });
    errorOfHandler(operationError('OUTPUT_INVALID', 'the output does not match its schema: secret'), 'a.b', {}, logger);
    expect(lines.error).to.include('log level debug').and.not.include('secret');
    expect(lines.debug).to.include('secret');
  });

  it('is logged once in 10 s for each method and text of a transient error, under the id that all those callers get', () => {
    let nowMs = 0;
    const ids: unknown[] = [];
    const log = new FailureLog({
      clock: Object.create(systemClock, { nowMs: { value: () => nowMs } }),
      identity: { id: nodeId('w1'), role: 'worker' },
      logger: { ...silentLogger, error: (fields) => void ids.push(Reflect.get(fields, 'failureId')) },
    });
    const peer = { id: nodeId('app'), role: 'client' } as const;
    const fail = (method: string, reason: RpcReason) =>
      handlerError(operationError(reason, reason), { method, headers: {}, peer }, log).failureId;
    const failAll = () => [fail('a.b', 'OVERLOADED'), fail('a.b', 'DEADLINE'), fail('a.c', 'OVERLOADED')];

    expect(failAll()).to.deep.equal(ids);
    nowMs = 9_999;
    expect(failAll()).to.deep.equal(ids).and.have.length(3);
    nowMs = 10_000;
    expect(failAll()).to.deep.equal(ids.slice(3));
    expect([fail('a.b', 'OUTPUT_INVALID'), fail('a.b', 'OUTPUT_INVALID')]).to.deep.equal(ids.slice(6));
  });

  it('keeps the kind of limit of a call that was shed', () => {
    const { error } = passOn(asOperationError(shedError('secret is', 'demo.inner')));
    expect(error).to.deep.include({ reason: 'OVERLOADED', details: { limit: 'deadline' }, retryAfterMs: 1_000 });
    expect(error.message).to.equal('the handler of demo.run failed with OVERLOADED');
  });

  it('stays if a handler has written it', () => {
    const kept = [
      RpcError.of('FORBIDDEN', 'text'),
      RpcError.of('OVERLOADED', 'text'),
      RpcError.of('INPUT_INVALID', 'text', { cause: quoting('INPUT_INVALID') }),
      new RpcError('PERMISSION_DENIED', 'text'),
      received(new RpcError('NOT_FOUND', 'text')),
    ];
    for (const thrown of kept) {
      const { error, logged } = passOn(thrown);
      expect([error.code, error.message, logged], thrown.reason).to.deep.equal([thrown.code, 'text', []]);
    }
  });
});
