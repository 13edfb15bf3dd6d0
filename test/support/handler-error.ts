import { nodeId, type RpcError, silentLogger } from '../../src/base/index.js';
import { type FailedCall, FailureLog } from '../../src/rpc/server/failure-log.js';
import { handlerError } from '../../src/rpc/server/handler-error.js';
import { systemClock } from '../../src/system/index.js';

/** The error that a caller gets when the handler of `method` throws. */
export function errorOfHandler(
  thrown: unknown,
  method = 'demo.run',
  call: Partial<FailedCall> = {},
  logger = silentLogger,
): RpcError {
  const log = new FailureLog({ clock: systemClock, identity: { id: nodeId('w1'), role: 'worker' }, logger });
  return handlerError(thrown, { method, headers: {}, peer: { id: nodeId('app'), role: 'client' }, ...call }, log);
}
