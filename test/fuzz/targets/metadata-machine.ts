import { deepStrictEqual, strictEqual } from 'node:assert';
import { decodeByteList, encodeByteList } from '../../../src/base/index.js';
import { KvMachine } from '../../../src/metadata/machine/kv-machine.js';
import { encodeRequest } from '../../../src/metadata/protocol/command-codec.js';
import { decodeReply } from '../../../src/metadata/protocol/reply-codec.js';
import type { LogIndex } from '../../../src/raft/index.js';
import { COMMANDS } from './metadata-command.js';

const COMMANDS_MAX = 16;
const checksum = (): number => 0;

/** Commands of up to 255 bytes, each after a byte with its length. */
export function seeds(): Uint8Array[] {
  const lease = { type: 'grantLease', ttlMs: 5_000, nowMs: 1_000 } as const;
  const commands = [lease, ...COMMANDS].map((command, at) => {
    const session = at === 0 ? undefined : { id: 1, sequence: at, acknowledged: 0 };
    return encodeRequest({ command, origin: 'user', session });
  });
  return [Buffer.concat(commands.flatMap((command) => [Buffer.of(command.length), command]))];
}

/** No command may throw, and a member that starts from a snapshot must behave like the others. */
export async function fuzz(data: Buffer): Promise<void> {
  const commands: Buffer[] = [];
  for (let at = 0; at < data.length && commands.length < COMMANDS_MAX; at += 1 + (data[at] ?? 0)) {
    commands.push(data.subarray(at + 1, at + 1 + (data[at] ?? 0)));
  }
  const machine = new KvMachine(checksum);
  for (const reply of machine.apply(1 as LogIndex, commands)) decodeReply(reply);
  if (machine.revision === 0) return;
  const other = new KvMachine(checksum);
  await other.restore(machine.snapshot());
  const replies = machine.apply(2 as LogIndex, commands).map((reply) => Buffer.from(reply));
  deepStrictEqual(decodeByteList(other.applyList(2 as LogIndex, encodeByteList(commands), true))?.map(copy), replies);
  strictEqual(other.stateHash(), machine.stateHash());
}

function copy(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes);
}
