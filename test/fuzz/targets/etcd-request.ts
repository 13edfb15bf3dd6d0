import { MalformedBytes } from '../../../src/base/index.js';
import * as messages from '../../../src/etcd/messages.js';
import { decodeMessage } from '../../../src/etcd/protobuf/decode.js';
import { encodeMessage } from '../../../src/etcd/protobuf/encode.js';
import { fromJson } from '../../../src/etcd/protobuf/json.js';
import type { Schema } from '../../../src/etcd/protobuf/schema.js';

const REQUESTS = Object.entries(messages)
  .filter(([name]) => name.endsWith('Request'))
  .map(([, schema]) => schema as Schema);

/** The first byte chooses the request. Its highest bit says that JSON follows. */
export function seeds(): Uint8Array[] {
  const key = { key: 'YQ==', range_end: 'Yg==', value: 'eA==', name: 'YQ==', lease: '7', ID: 7, prev_kv: true };
  const nested = { create_request: { ...key, filters: ['NOPUT'] }, success: [{ requestPut: key }], leader: key };
  const json = { ...key, ...nested, sort_order: 'DESCEND', peerURLs: ['http://a:1'] };
  return REQUESTS.flatMap((schema, at) => [
    Buffer.of(at, ...encodeMessage(schema, fromJson(schema, json))),
    Buffer.of(at | 0x80, ...Buffer.from(JSON.stringify(json))),
  ]);
}

/** Whatever is read, in either form, can be encoded and read again. */
export function fuzz(data: Buffer): void {
  const choice = data[0] ?? 0;
  const schema = REQUESTS[(choice & 0x7f) % REQUESTS.length] as Schema;
  const body = data.subarray(1);
  try {
    const message = choice < 0x80 ? decodeMessage(schema, body) : fromJson(schema, JSON.parse(body.toString()));
    decodeMessage(schema, encodeMessage(schema, message));
  } catch (error) {
    if (!(error instanceof MalformedBytes || error instanceof SyntaxError)) throw error;
  }
}
