import { deepStrictEqual } from 'node:assert';
import { MalformedBytes } from '../../../src/base/index.js';
import { TxnRequest } from '../../../src/etcd/messages.js';
import { decodeMessage } from '../../../src/etcd/protobuf/decode.js';
import { encodeMessage } from '../../../src/etcd/protobuf/encode.js';
import { fromJson, toJson } from '../../../src/etcd/protobuf/json.js';

export function seeds(): Uint8Array[] {
  const inner = { success: [{ request_delete_range: { key: 'a', range_end: 'b' } }] };
  return [
    encodeMessage(TxnRequest, {
      compare: [{ target: 3, key: 'a', value: Buffer.from('x') }],
      success: [{ request_put: { key: 'a', value: Buffer.from('y'), lease: -1 } }, { request_txn: inner }],
      failure: [{ request_range: { key: 'a', limit: 300 } }],
    }),
  ];
}

export function fuzz(data: Buffer): void {
  try {
    const message = decodeMessage(TxnRequest, data);
    const again = decodeMessage(TxnRequest, encodeMessage(TxnRequest, message));
    // Missing bytes may be a Buffer or not, so the JSON forms are compared.
    deepStrictEqual(toJson(TxnRequest, again), toJson(TxnRequest, message));
    fromJson(TxnRequest, toJson(TxnRequest, message));
  } catch (error) {
    if (!(error instanceof MalformedBytes)) throw error;
  }
}
