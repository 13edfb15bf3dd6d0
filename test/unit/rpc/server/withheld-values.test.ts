import { inspect } from 'node:util';
import { expect } from 'chai';
import {
  asOperationError,
  clusterError,
  guardedLogger,
  operationError,
  RpcError,
  type RpcReason,
  silentLogger,
} from '../../../../src/base/index.js';
import { errorOfHandler } from '../../../support/handler-error.js';

describe('the text of an error that a handler passes on', () => {
  function passOn(thrown: RpcError, call = {}): { error: RpcError; logged: object[] } {
    const logged: object[] = [];
    const logger = { ...silentLogger, error: (fields: object) => void logged.push(fields) };
    return { error: errorOfHandler(thrown, 'demo.run', call, logger), logged };
  }
  const sent = ({ message, details }: RpcError): string => inspect([message, details]);
  const quoting = (reason: RpcReason) => operationError(reason, 'secret', { details: { right: 'read:secret' } });
  const reasons = [
    'INPUT_INVALID',
    'OUTPUT_INVALID',
    'FORBIDDEN',
    'KV_INVALID',
    'LOCK_LOST',
    'JOB_UNKNOWN',
    'ACTOR_LOST',
  ] as const;
  const withheld = [
    ...reasons.map(quoting),
    operationError('FORBIDDEN', 'secret', { details: { right: 'watch:secret' } }),
    operationError('FORBIDDEN', 'secret', { details: { right: 'write' } }),
    operationError('LOCK_LOST', 'the lock "the handler of secret" is lost'),
    operationError(
      'MESSAGE_TOO_LARGE',
      'the input has 9 values, but the limit is 8 (input.secret has 9 keys); send less',
    ),
    asOperationError(clusterError('FAILED_PRECONDITION', 'secret')),
  ];

  for (const thrown of withheld) {
    it(`is logged once instead of sent for ${thrown.reason}`, () => {
      const { error, logged } = passOn(thrown);
      expect(sent(error)).not.to.include('secret');
      expect(error).to.include({
        code: thrown.code,
        reason: thrown.reason,
        retryable: thrown.retryable,
        maybeExecuted: true,
      });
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

  it('keeps the name of the nested method that is at fault', () => {
    for (const thrown of withheld) {
      const nested = errorOfHandler(thrown, 'demo.inner');
      expect(passOn(asOperationError(nested)).error.message).to.equal(nested.message);
    }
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

  it("loses only an actor's key if it reports overload", () => {
    const { error, logged } = passOn(
      operationError('OVERLOADED', '2 calls are queued for actor cart "a\\"secret" (mailboxMax)'),
    );
    expect([error.message, logged]).to.deep.equal(['2 calls are queued for actor cart (mailboxMax)', []]);
  });

  it('stays if the application has written it, or it describes the cluster', () => {
    const kept = [
      RpcError.of('KV_INVALID', 'text'),
      operationError('APPLICATION', 'text'),
      operationError('NO_WORKER', 'text'),
      operationError('MESSAGE_TOO_LARGE', 'text'),
      operationError('FORBIDDEN', 'text', { details: { right: 'call:shop.buy' } }),
      operationError('FORBIDDEN', 'text', { details: { right: 'read-reports' } }),
      asOperationError(clusterError('UNAVAILABLE', 'text', { retryable: true })),
    ];
    for (const thrown of kept) expect(passOn(thrown).error.message, thrown.reason).to.equal('text');
    expect(passOn(operationError('JOB_CANCELLED', 'text'), { jobCall: {} }).error.message).to.equal('text');
  });
});
