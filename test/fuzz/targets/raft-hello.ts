import { deepStrictEqual, doesNotMatch } from 'node:assert';
import type { GroupId, Term } from '../../../src/raft/index.js';
import {
  decodeAlive,
  decodeHandover,
  decodeHello,
  encodeAlive,
  encodeHandover,
  encodeHello,
} from '../../../src/raft/network/link-frames.js';

export function seeds(): Uint8Array[] {
  const hello = { classNumber: 1, instance: '00112233445566ff', clusterId: 'cluster' };
  return [
    encodeHello({ ...hello, address: { host: '::1', port: 7401 } }),
    encodeHello({ ...hello, classNumber: 0, address: undefined }),
    encodeAlive(7),
    encodeHandover({ group: 7 as GroupId, term: 3 as Term, why: 'its disk is full' }),
  ];
}

/** The first frame on a stream between two directors, and the other frames that have no Raft messages. */
export function fuzz(data: Buffer): void {
  const epoch = decodeAlive(data);
  if (epoch !== undefined) deepStrictEqual(encodeAlive(epoch), data);
  doesNotMatch(decodeHandover(data)?.why ?? '', /[\r\n]/);
  const hello = decodeHello(data);
  // Bytes that are not UTF-8 make an id longer than its length field allows. Nodes send only their own id.
  if (hello === undefined || Buffer.byteLength(hello.clusterId) > 255) return;
  deepStrictEqual(decodeHello(encodeHello(hello)), hello);
}
