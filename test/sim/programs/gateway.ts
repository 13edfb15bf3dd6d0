/** Calls through the gateway's fetch handler in virtual time. The browser client cannot, because it sets real timers. */
import type { Clock } from '../../../src/base/index.js';
import {
  chunksOf,
  END_STREAM,
  ENVELOPES_TYPE,
  encodeEnvelope,
  readEnvelopes,
} from '../../../src/http/browser/envelope.js';
import { type ErrorJson, errorFromJson } from '../../../src/http/browser/gateway-error.js';
import type { FetchHandler } from '../../../src/http/index.js';
import { hasRequest, messagesOf } from '../../../src/rpc/stream-input.js';
import { systemClock } from '../../../src/system/index.js';
import { hasReplyStream, isUpload, type Script, timeoutMsOf } from './program.js';

/**
 * @param received collects the text of the response
 * @throws GatewayError
 */
export async function* fetchReplies(
  gateway: FetchHandler,
  script: Script,
  input: unknown,
  headers: Record<string, string>,
  received: string[],
): AsyncGenerator<unknown> {
  const { method } = script;
  const isStream = isUpload(method) || hasReplyStream(method);
  const sent = isUpload(method) ? input : [input];
  const request = new Request(`http://localhost/${method.service}/${method.name}`, {
    method: 'POST',
    headers: {
      ...headers,
      'content-type': isStream ? ENVELOPES_TYPE : 'application/json',
      'connect-timeout-ms': String(timeoutMsOf(script)),
    },
    body: isStream ? envelopesOf(sent) : JSON.stringify(input),
    duplex: 'half',
  } as RequestInit);
  const response = await gateway(request);
  received.push(JSON.stringify([...response.headers]));
  const parse = (text: string): unknown => {
    received.push(text);
    return JSON.parse(text);
  };
  if (!response.ok) throw errorFromJson(parse(await response.text()) as ErrorJson);
  if (!isStream) return yield parse(await response.text());
  for await (const { flags, text } of readEnvelopes(chunksOf(response.body))) {
    const message = parse(text) as { error?: ErrorJson };
    if (flags !== END_STREAM) yield message;
    else if (message.error !== undefined) throw errorFromJson(message.error);
  }
}

/** A gateway takes its time from the system clock. This replaces that clock until the returned function is called. */
export function useAsSystemClock(clock: Clock): () => void {
  const { nowMs, setTimer } = systemClock;
  Object.assign(systemClock, { nowMs: clock.nowMs.bind(clock), setTimer: clock.setTimer.bind(clock) });
  return () => void Object.assign(systemClock, { nowMs, setTimer });
}

async function* envelopesOf(input: unknown): AsyncGenerator<Uint8Array> {
  if (hasRequest(input)) yield encodeEnvelope(0, JSON.stringify(input.request));
  for await (const message of messagesOf(input)) yield encodeEnvelope(0, JSON.stringify(message));
}
