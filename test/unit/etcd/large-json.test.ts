import { expect } from 'chai';
import { jsonTexts } from '../../../src/etcd/http/json-gateway.js';
import { RangeResponse, TxnResponse } from '../../../src/etcd/messages.js';
import { encodeMessage } from '../../../src/etcd/protobuf/encode.js';
import { toJson } from '../../../src/etcd/protobuf/json.js';

describe('etcd: the JSON form of a response', () => {
  it('may have more fields than a request', () => {
    const kvs = Array.from({ length: 13_000 }, () => ({ key: 'k', version: 1, mod_revision: 2 }));
    const response = { responses: [{ response_range: encodeMessage(RangeResponse, { kvs }) }] };
    const inParts = JSON.parse([...jsonTexts(TxnResponse, [encodeMessage(TxnResponse, response)])].join(''));
    for (const json of [inParts, toJson(TxnResponse, response)]) {
      expect(json).to.have.nested.property('responses[0].response_range.kvs.length', 13_000);
    }
  });
});
