import { ByteReader, MalformedBytes, unsupportedFormat } from '../../base/index.js';
import type { KeyValue } from '../protocol/key-value.js';
import type { Lease } from './lease-table.js';
import { REPLY_FORGOTTEN, type StoredReply } from './reply-window.js';
import { MAGIC, RECORD, VERSION } from './snapshot-records.js';

/**
 * Reads the records of a snapshot, which `snapshot-records.ts` describes, and passes them on. It detects missing or
 * misplaced records; the sink checks that keys, changes and sessions are consistent. Methods throw `MalformedBytes`,
 * and `FORMAT_UNSUPPORTED`.
 */
export class RecordReader {
  private readonly sink: RecordSink;
  private count = 0;
  private isComplete = false;

  constructor(sink: RecordSink) {
    this.sink = sink;
  }

  /** `bytes` have to be whole records. */
  read(bytes: Uint8Array): void {
    const reader = new ByteReader(bytes);
    while (!reader.isAtEnd) this.readRecord(reader);
  }

  /** Call it after the last record. */
  finish(): void {
    if (!this.isComplete) throw new MalformedBytes('the last record is missing');
    this.sink.finish();
  }

  private readRecord(reader: ByteReader): void {
    const { sink } = this;
    const type = reader.byte();
    const isFirst = this.count === 0;
    if (this.isComplete || isFirst !== (type === RECORD.head)) throw new MalformedBytes('a record is out of place');
    switch (type) {
      case RECORD.head:
        sink.head(readHead(reader));
        break;
      case RECORD.key: {
        const name = reader.latin1();
        const revision = reader.uint();
        sink.key(name, revision, revision === 0 ? undefined : readVersion(reader));
        break;
      }
      case RECORD.change:
        sink.change(reader.uint(), reader.uint(), readVersion(reader));
        break;
      case RECORD.lease: {
        const [id, ttlMs, expiresAtMs] = [reader.uint(), reader.uint(), reader.uint()];
        sink.lease({ id, ttlMs, expiresAtMs, isReserved: reader.byte() === 1 });
        break;
      }
      case RECORD.session:
        sink.session(reader.uint(), reader.uint());
        break;
      case RECORD.reply:
        sink.reply(reader.uint(), reader.uint(), reader.byte() === 1 ? reader.data() : REPLY_FORGOTTEN);
        break;
      case RECORD.end:
        if (reader.uint() !== this.count) throw new MalformedBytes('records are missing');
        this.isComplete = true;
        break;
      default:
        throw new MalformedBytes('the type of a record is unknown');
    }
    this.count += 1;
  }
}

/** Receives the records of a snapshot in order. Its methods throw `MalformedBytes` for inconsistent records. */
export interface RecordSink {
  head(head: SnapshotHead): void;
  /** A key, with its version before the first change. `revision` is 0 when it had none; `item` is missing for a deletion. */
  key(name: string, revision: number, item: VersionItem | undefined): void;
  /** A change of the key with that number, counted from 0. `item` is missing for a deletion. */
  change(number: number, revision: number, item: VersionItem | undefined): void;
  lease(lease: Lease): void;
  session(id: number, floor: number): void;
  /** The bytes of `reply` are valid only during the call. */
  reply(session: number, sequence: number, reply: StoredReply): void;
  finish(): void;
}

export interface SnapshotHead {
  readonly revision: number;
  readonly compactRevision: number;
  readonly reclaimedRevision: number;
  readonly clockMs: number;
  readonly nextLeaseId: number;
}

/** The value is valid only during the call that receives it. */
export type VersionItem = Omit<KeyValue, 'key' | 'modRevision'>;

function readHead(reader: ByteReader): SnapshotHead {
  if (reader.text() !== MAGIC) throw new MalformedBytes('the bytes are not a metadata store snapshot');
  const version = reader.uint();
  if (version !== VERSION) throw unsupportedFormat('the metadata snapshot', version, VERSION);
  const [revision, compactRevision, reclaimedRevision] = [reader.uint(), reader.uint(), reader.uint()];
  if (reclaimedRevision > compactRevision || compactRevision > revision)
    throw new MalformedBytes('the revisions of the head are out of order');
  return { revision, compactRevision, reclaimedRevision, clockMs: reader.uint(), nextLeaseId: reader.uint() };
}

/** `undefined` for a deletion. */
function readVersion(reader: ByteReader): VersionItem | undefined {
  if (reader.byte() === 0) return undefined;
  const [createRevision, version, lease] = [reader.uint(), reader.uint(), reader.uint()];
  return { createRevision, version, lease, value: reader.data() };
}
