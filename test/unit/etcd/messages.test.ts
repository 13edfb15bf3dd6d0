import { join } from 'node:path';
import { loadSync, type MessageTypeDefinition } from '@grpc/proto-loader';
import { expect } from 'chai';
import { MalformedBytes } from '../../../src/base/index.js';
import * as messages from '../../../src/etcd/messages.js';
import { decodeMessage, FIELDS_MAX } from '../../../src/etcd/protobuf/decode.js';
import { encodeMessage } from '../../../src/etcd/protobuf/encode.js';
import { fromJson, toJson } from '../../../src/etcd/protobuf/json.js';
import type { Schema } from '../../../src/etcd/protobuf/schema.js';
import { PROJECT_ROOT } from '../project/project-root.js';

interface ProtoField {
  readonly name: string;
  readonly number: number;
  readonly label: string;
  readonly type: string;
  readonly typeName: string;
}

const folder = join(PROJECT_ROOT, 'test/integration/etcd/api');
const official = loadSync(['rpc.proto', 'v3lock.proto', 'v3election.proto'], { includeDirs: [folder], keepCase: true });
const PACKAGES = ['etcdserverpb', 'mvccpb', 'v3lockpb', 'v3electionpb', 'authpb'];
const TYPES: Readonly<Record<string, readonly string[]>> = {
  integer: ['TYPE_INT64', 'TYPE_UINT64', 'TYPE_INT32', 'TYPE_UINT32'],
  int64: ['TYPE_INT64'],
  flag: ['TYPE_BOOL'],
  text: ['TYPE_STRING'],
  bytes: ['TYPE_BYTES'],
  key: ['TYPE_BYTES'],
  enumeration: ['TYPE_ENUM'],
  message: ['TYPE_MESSAGE'],
};

describe('etcd: messages', () => {
  it('have the fields of the official definitions', () => {
    let compared = 0;
    for (const [name, schema] of Object.entries(messages) as [string, Schema][]) {
      const definition = PACKAGES.map((one) => official[`${one}.${name}`]).find((one) => one !== undefined);
      const fields = (definition as MessageTypeDefinition<object, object>).type as { field: ProtoField[] };
      const expected = fields.field.map((field) => [field.name, field.number, field.label === 'LABEL_REPEATED']);
      const own = Object.entries(schema).map(([field, { number, isRepeated }]) => [field, number, isRepeated]);
      expect(own, name).to.deep.equal(expected);
      for (const field of fields.field) expect(TYPES[schema[field.name]!.kind], name).to.include(field.type);
      compared += 1;
    }
    expect(compared).to.be.greaterThan(80);
  });

  it('keep numbers of up to 64 bits, including negative ones', () => {
    for (const revision of [0, 1, 127, 128, 2 ** 28, 2 ** 31, 2 ** 32 + 5, 2 ** 53 - 1, -1, -(2 ** 40)]) {
      const bytes = encodeMessage(messages.CompactionRequest, { revision });
      expect(decodeMessage(messages.CompactionRequest, bytes).revision).to.equal(revision);
    }
  });

  it('keep every digit of a lease ID, also in JSON', () => {
    for (const lease of [0, 5, -1, 2 ** 53 - 1, 2n ** 53n, 2n ** 56n - 1n, 2n ** 56n, 2n ** 63n - 1n, -(2n ** 63n)]) {
      const bytes = encodeMessage(messages.KeyValue, { lease });
      expect(decodeMessage(messages.KeyValue, bytes).lease).to.equal(lease);
      expect(fromJson(messages.KeyValue, toJson(messages.KeyValue, { lease })).lease).to.equal(lease);
    }
  });

  it('skip unknown fields', () => {
    const bytes = Buffer.concat([
      Buffer.from([0x7a, 2, 1, 2, 0x80, 1, 5]),
      encodeMessage(messages.PutRequest, { key: 'a' }),
    ]);
    expect(decodeMessage(messages.PutRequest, bytes).key).to.equal('a');
  });

  it('are rejected with MalformedBytes if they are not valid protobuf', () => {
    const cases = {
      'a truncated key': '0a0561',
      'a truncated number': '18ffffffff',
      'a number of 11 bytes': `18${'80'.repeat(10)}01`,
      'a number in the place of a key': '0801',
      'a group': '7b7c',
    };
    for (const [name, hex] of Object.entries(cases)) {
      expect(() => decodeMessage(messages.PutRequest, Buffer.from(hex, 'hex')), name).to.throw(MalformedBytes);
    }
  });

  it('are limited in their number of fields and their nesting', () => {
    const decode = (bytes: Buffer) => decodeMessage(messages.TxnRequest, bytes);
    const wide = (length: number) =>
      encodeMessage(messages.TxnRequest, { success: Array.from({ length }, () => ({})) });
    expect(decode(wide(FIELDS_MAX)).success).to.have.length(FIELDS_MAX);
    expect(() => decode(wide(FIELDS_MAX + 1))).to.throw(MalformedBytes, 'fields');
    const deep = (levels: number): Buffer =>
      encodeMessage(messages.TxnRequest, levels === 0 ? {} : { success: [{ request_txn: deep(levels - 1) }] });
    expect(decode(deep(32)).success).to.have.length(1);
    expect(() => decode(deep(33))).to.throw(MalformedBytes, 'nested too deeply');
  });

  it('are encoded into one buffer of about their size', () => {
    const kvs = [{ key: 'a', value: Buffer.alloc(100_000) }];
    const bytes = encodeMessage(messages.RangeResponse, { kvs, count: 1 }, 5);
    expect(bytes.buffer.byteLength - bytes.length).to.be.below(16);
  });
});
