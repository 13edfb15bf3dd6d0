import { ok } from 'node:assert';
import { AccessControl } from '../../../src/access/index.js';
import { decodeByteList, encodeByteList, LIMITS, nodeId, Prng } from '../../../src/base/index.js';
import { KvMachine } from '../../../src/metadata/machine/kv-machine.js';
import type { KvCommand } from '../../../src/metadata/protocol/command.js';
import { encodeRequest } from '../../../src/metadata/protocol/command-codec.js';
import { decodeRequest } from '../../../src/metadata/protocol/command-decoder.js';
import type { KeyRange } from '../../../src/metadata/protocol/key-value.js';
import { drawLeaseId, mayUseLease, preferredOwner } from '../../../src/metadata/protocol/lease-id.js';
import { countPuts } from '../../../src/metadata/protocol/request-bytes.js';
import { requiredPermissions } from '../../../src/metadata/protocol/required-permissions.js';
import { leasesOf, RequestGuard } from '../../../src/metadata/store/request-guard.js';
import { CallingPeer } from '../../../src/rpc/index.js';
import { decoded } from '../engine/decoded.js';
import { COMMANDS } from './metadata-command.js';

const random = new Prng('guard');
const guard = new RequestGuard({ machine: new KvMachine(() => 0), owners: { find: preferredOwner }, random });
const access = new AccessControl();
access.replace({
  denied: [],
  rules: [
    { who: 'client:all', rights: ['read:*', 'write:*'] },
    { who: 'client:some', rights: ['read:k*', 'write:k*'] },
  ],
});
const USERS = ['all', 'some'].map(
  (id) => new CallingPeer({ role: 'client', id: nodeId(id), notAfterMs: 0, fingerprint: id }, access),
);

/** The first byte chooses the user, and whether a list follows. */
export function seeds(): Uint8Array[] {
  return USERS.flatMap((user, at) => {
    const session = { id: drawLeaseId(preferredOwner(user), random), sequence: 2, acknowledged: 1 };
    const requests = COMMANDS.map((command) => encodeRequest({ command, origin: 'user', session }));
    const list = encodeByteList([requests[0] as Uint8Array, requests[0] as Uint8Array]);
    return [Buffer.of(at + 2, ...list), ...requests.map((request) => Buffer.of(at, ...request))];
  });
}

/** The guard reads most puts only in part. Whatever it admits must be allowed when it is decoded as a whole. */
export function fuzz(data: Buffer): void {
  const choice = data[0] ?? 0;
  const user = USERS[choice & 1] as CallingPeer;
  const bytes = data.subarray(1);
  const admitted = decoded(['FORBIDDEN', 'KV_NOT_CAPABLE', 'KV_TOO_LARGE', 'KV_FULL'], () => {
    if ((choice & 2) === 0) return [guard.admit(bytes, user).request];
    guard.admitAll(bytes, user);
    // The store rejects other lists.
    return (countPuts(bytes) ?? Number.POSITIVE_INFINITY) <= LIMITS.kvSessionCommandsMax ? decodeByteList(bytes) : [];
  });
  for (const each of admitted ?? []) {
    const request = decoded(['KV_INVALID', 'KV_TOO_LARGE'], () => decodeRequest(each));
    if (request === undefined) continue;
    for (const lease of [request.session?.id ?? 0, ...leasesOf(request.command)])
      ok(mayUseLease(lease, preferredOwner(user)), 'the lease of another identity was admitted');
    for (const right of rightsOf(request.command)) ok(user.may(right), 'a command without its right was admitted');
  }
}

/** A range that ends at or before its start has no keys, so it needs no right. */
function rightsOf(command: KvCommand): readonly string[] {
  const isEmpty = (range?: KeyRange): boolean => range?.to !== undefined && range.to <= range.from;
  if (command.type !== 'txn') return 'range' in command && isEmpty(command.range) ? [] : requiredPermissions(command);
  const compare = command.compare.filter(({ range }) => !isEmpty(range));
  const ofComparisons = requiredPermissions({ ...command, compare, thenOps: [], elseOps: [] });
  return [...ofComparisons, ...[...command.thenOps, ...command.elseOps].flatMap(rightsOf)];
}
