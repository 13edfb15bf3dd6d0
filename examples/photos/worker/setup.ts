// ANCHOR: setup
import { AsyncLocalStorage } from 'node:async_hooks';
import type { ServerInterceptor } from 'flotilla-rpc';
import { pino } from 'pino';

const requestIds = new AsyncLocalStorage<string | undefined>();

export const interceptors: ServerInterceptor[] = [
  (next) => (input, context) => requestIds.run(context.headers['x-request-id'], next, input, context),
];

export const logger = pino({ level: 'warn', mixin: () => ({ requestId: requestIds.getStore() }) });
// ANCHOR_END: setup
