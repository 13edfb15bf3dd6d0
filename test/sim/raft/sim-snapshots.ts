import { FlotillaError } from '../../../src/base/index.js';
import type { InstallSnapshot } from '../../../src/raft/core/message.js';
import type { StoredSnapshot } from '../../../src/raft/index.js';
import type { SimMember } from './sim-member.js';

/** The transport for bytes and messages. */
export interface Carrier {
  travel(): Promise<void>;
  wait(ms: number): Promise<void>;
  enter(target: SimMember, run: () => void): void;
}

export interface Transfer {
  readonly source: SimMember;
  readonly target: SimMember | undefined;
  readonly message: InstallSnapshot;
  /** Called for every part. */
  readonly path: { isOpen(): boolean };
  readonly network: Carrier;
}

/** The chunk size. A transfer may be interrupted between chunks and resumed. */
const PART_BYTES = 2_048;
/** The timeout of a transfer. */
const RECEIVE_MS = 3_000;

/**
 * Handles `installSnapshot` as a driver does: transfers its newest snapshot to the target's store, and delivers the
 * message once the snapshot is complete there. Either side may crash meanwhile. Returns whether the message was
 * delivered.
 */
export async function moveSnapshot({ source, target, message, path, network }: Transfer): Promise<boolean> {
  const stored = await source.storage.snapshots.latest().catch(isOfDisk);
  await network.travel();
  if (stored === undefined || stored === false || target === undefined || !path.isOpen()) return false;
  const ticket = target.receiveSnapshot(RECEIVE_MS);
  if (ticket === undefined) return false;
  const { life } = target.process;
  const isOpen = () => path.isOpen() && target.process.life === life && target.isReceiving(ticket);
  const received = receive(source, target, stored, { path: { isOpen }, network }).catch(isOfDisk);
  // A side that has crashed does not respond.
  const isReceived = await Promise.race([received, network.wait(RECEIVE_MS).then(() => false)]);
  const isDone = isReceived && isOpen();
  target.endReceiving(ticket);
  if (isDone) network.enter(target, () => target.receive(source.id, { ...message, meta: stored.meta }));
  return isDone;
}

async function receive(
  source: SimMember,
  target: SimMember,
  { meta, sizeBytes, checksum }: StoredSnapshot,
  { path, network }: Pick<Transfer, 'path' | 'network'>,
): Promise<boolean> {
  const draft = await target.storage.snapshots.draft(meta);
  for await (const bytes of source.storage.snapshots.read(meta, draft.receivedBytes)) {
    for (let at = 0; at < bytes.length; at += PART_BYTES) {
      await network.travel();
      if (!path.isOpen()) return false;
      await draft.write(bytes.subarray(at, at + PART_BYTES));
    }
  }
  if (draft.receivedBytes !== sizeBytes || !path.isOpen()) return false;
  await draft.finish(sizeBytes, checksum);
  return true;
}

/** Disks may fail and files may disappear meanwhile. The transfer is then retried. */
function isOfDisk(error: unknown): false {
  if (error instanceof FlotillaError || (error instanceof Error && /^E[A-Z]+:/.test(error.message))) return false;
  throw error;
}
