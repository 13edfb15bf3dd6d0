/** Code to copy into an application: it delivers webhooks, and deduplicates incoming ones. */
import { type ClusterClient, defineService, implement, RpcError, unary } from 'flotilla-rpc';
import { jobOf, jobs } from 'flotilla-rpc/jobs';

// ANCHOR: deliver
export type WebhookEvent = { id: string; type: string };

export const Webhooks = defineService('webhooks', {
  deliver: unary<{ url: string; event: WebhookEvent }, number>({ idempotent: true, concurrencyPerKey: 4 }),
});
export const webhooks = implement(Webhooks, {
  async deliver({ url, event }, context) {
    // A network error is an ordinary exception, so the job is retried.
    const { ok, status, headers, body } = await fetch(url, {
      method: 'POST',
      headers: { 'content-type': 'application/json', 'idempotency-key': event.id },
      body: JSON.stringify(event),
      redirect: 'manual',
      signal: context.signal,
    });
    await body?.cancel();
    if (ok) return status;

    const message = `the receiver answered ${status}`;
    const isTransient = status >= 500 || status === 408 || status === 429;
    if (!isTransient) throw new RpcError('FAILED_PRECONDITION', message);
    const seconds = Math.min(Number(headers.get('retry-after')), 3_600);
    const backoffSeconds = 2 ** ((jobOf(context)?.attempt ?? 1) - 1);
    const pause = seconds > backoffSeconds ? { retryAfterMs: seconds * 1_000 } : {};
    throw new RpcError('UNAVAILABLE', message, { retryable: true, ...pause });
  },
});
// ANCHOR_END: deliver

// ANCHOR: send
export function sendWebhook(client: ClusterClient, receiver: { id: string; url: string }, event: WebhookEvent) {
  const { deliver } = jobs(client).service(Webhooks);
  return deliver(
    { url: receiver.url, event },
    { id: `${receiver.id}/${event.id}`, fairnessKey: receiver.id, attempts: 20, backoffMs: '1s', timeoutMs: '10s' },
  );
}
// ANCHOR_END: send

// ANCHOR: accept
export const Payments = defineService('payments', {
  record: unary<WebhookEvent, void>({ idempotent: true }),
});

/** Returns the HTTP status for the sender. */
export async function acceptWebhook(client: ClusterClient, event: WebhookEvent): Promise<number> {
  // Without an id, every copy of the event would become a new job.
  if (typeof event.id !== 'string' || event.id === '' || event.id.length > 256) return 400;
  try {
    // The copies of an event may differ, for example in a count of deliveries.
    const job = await jobs(client).service(Payments).record(event, { id: event.id, matchBy: 'id' });
    return job.isDuplicate ? 200 : 202;
  } catch (error) {
    if (error instanceof RpcError && error.reason === 'MESSAGE_TOO_LARGE') return 413;
    console.error('cannot store a webhook:', error);
    return 503;
  }
}
// ANCHOR_END: accept
