import { deepStrictEqual } from 'node:assert';
import { silentLogger } from '../../../src/base/index.js';
import { encodeEnvelope } from '../../../src/http/browser/envelope.js';
import { parseMessage, stringifyMessage } from '../../../src/http/browser/index.js';
import { HttpExchange } from '../../../src/http/exchange.js';
import { fromRequest } from '../../../src/http/fetch-handler.js';
import { readSettings } from '../../../src/http/options.js';
import { readInputs } from '../../../src/http/request-body.js';
import { decodedLater } from '../engine/decoded.js';
import { withinMemory } from '../engine/memory.js';

const settings = readSettings({ services: ['a.b'], messageBytesMax: 1_024, logger: silentLogger });
const MESSAGES = [
  [{ 1000: 1 }, { 0: 1, 900: 2, a: 3 }],
  { a: [1, 'ä', null, undefined, Number.NaN], bytes: Uint8Array.of(1, 2), date: new Date(5) },
  new Map([[1n, new Set([{ $date: 1 }])]]),
].map(stringifyMessage);

export function seeds(): Uint8Array[] {
  return [
    Buffer.concat(MESSAGES.map((json) => encodeEnvelope(0, json))),
    Buffer.from(MESSAGES.join('\n')),
    Buffer.concat([3, 1_000, 2].map((size) => encodeEnvelope(0, stringifyMessage(new Uint8Array(size))))),
  ];
}

export async function fuzz(data: Buffer): Promise<void> {
  await read(data, {});
  if (data[0] === 0) await read(data, { accept: 'application/connect+json; bytes=0' });
}

async function read(data: Buffer, headers: Record<string, string>): Promise<void> {
  const request = new Request('http://localhost', { method: 'POST', headers, body: new Uint8Array(data) });
  const exchange = new HttpExchange(fromRequest(request), settings);
  await decodedLater(['MESSAGE_UNDECODABLE', 'MESSAGE_TOO_LARGE'], async () => {
    for await (const message of readInputs(exchange, data[0] === 0 ? 'connect' : 'lines')) {
      const json = stringifyMessage(message);
      deepStrictEqual(stringifyMessage(withinMemory(json.length, () => parseMessage(json))), json);
    }
  });
  exchange.end();
}
