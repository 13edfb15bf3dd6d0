import { join } from 'node:path';
import { loadSync, type MessageTypeDefinition } from '@grpc/proto-loader';
import { expect } from 'chai';
import * as messages from '../../../src/etcd/messages.js';
import { decodeMessage } from '../../../src/etcd/protobuf/decode.js';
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
});
