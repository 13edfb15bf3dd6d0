import { type KeyValue, keyOfText, type MetadataUser, rangeOp, singleKey } from '../../metadata/index.js';
import type { EtcdContext } from '../context.js';
import { etcdError, etcdErrorOf } from '../errors.js';
import { STATUS } from '../grpc/status.js';
import { checkReplyBudget } from '../kv/large-reply.js';
import { changeAfter } from '../recipes/queue.js';
import { readBody } from './body.js';
import type { HttpExchange } from './exchange.js';
import { KEYS } from './paths.js';
import { type ApiRequest, HTTP_STATUS, TIMEOUT_MS } from './request.js';

/**
 * Answers requests for single keys, which scripts can make with `curl`:
 *
 * ```
 *   GET /kv/KEY            the value; its revision is in the header `x-revision`
 *   GET /kv/KEY?wait       waits until the key changes; `?wait=REVISION`: unless it has changed after that revision
 *   PUT /kv/KEY            sets the value to the body
 *   DELETE /kv/KEY
 * ```
 */
export async function answerKey({ context, user, route, exchange, admit, mayWrite }: ApiRequest): Promise<void> {
  const { method, signal } = exchange;
  try {
    await admit();
    if (method !== 'GET' && method !== 'HEAD' && !mayWrite()) return;
    const key = keyOfText(decodeURIComponent(route.key ?? ''));
    if (key === '') throw etcdError('emptyKey');
    const call = { user, timeoutMs: TIMEOUT_MS };
    if (method === 'PUT') {
      const put = {
        type: 'put',
        key,
        value: await readBody(exchange.body(), {
          memory: context.memoryOf(user),
          bodyBytesMax: context.host.settings.requestBytesMax,
        }),
        lease: 0,
        returnPrevious: false,
      } as const;
      const { revision } = await context.execute(put, call);
      answer(exchange, 204, revision);
    } else if (method === 'DELETE') {
      const deletion = { type: 'delete', range: singleKey(key), returnPrevious: false } as const;
      const reply = await context.execute(deletion, call);
      answer(exchange, reply.answer.deleted === 0 ? 404 : 204, reply.revision);
    } else if (method === 'GET' || method === 'HEAD') {
      const after = route.query.get('wait');
      const item = await read(context, key, { user, after, signal });
      checkReplyBudget(context, user, item?.value.length ?? 0);
      answer(
        exchange,
        item === undefined ? 404 : 200,
        item?.modRevision ?? context.host.store.machine.revision,
        item?.value,
      );
    } else answer(exchange, 405, 0);
  } catch (thrown) {
    const error = etcdErrorOf(thrown);
    const { status, message } = error;
    if (status === STATUS.permissionDenied) context.audit.denied(user, `${method} ${KEYS}`, error);
    answer(exchange, HTTP_STATUS[status] ?? 400, 0, Buffer.from(`${message}\n`));
  }
}

/** Reads a key. With `after`, it waits until the key has changed after that revision, or, if it is empty, from now on. */
async function read(
  context: EtcdContext,
  key: string,
  { user, after, signal }: { readonly user: MetadataUser; readonly after: string | null; readonly signal: AbortSignal },
): Promise<KeyValue | undefined> {
  await context.barrier(TIMEOUT_MS);
  const { machine } = context.host.store;
  const range = singleKey(key);
  const get = rangeOp(range, { limit: 1 });
  const item = context.read(get, user).items[0];
  if (after === null) return item;
  const revision = /^\d+$/.test(after) ? Number(after) : machine.revision;
  if ((item?.modRevision ?? 0) > revision) return item;
  await changeAfter(context, machine.revision, [range], { user, signal });
  return context.read(get, user).items[0];
}

function answer(exchange: HttpExchange, status: number, revision: number, body: Uint8Array = NOTHING): void {
  exchange.begin(status, {
    ...(status === 204 ? {} : { 'content-type': 'application/octet-stream', 'content-length': body.length }),
    'x-revision': String(revision),
    'cache-control': 'no-store',
    'x-content-type-options': 'nosniff',
  });
  exchange.end(body);
}

const NOTHING = new Uint8Array(0);
