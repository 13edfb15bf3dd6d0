import type { ReasonRow } from './reason-row.js';

/** Reasons of errors that occur outside a call. */
export const SETUP_REASONS = {
  ID_INVALID: setup({
    meaning: 'a node id or role is malformed',
    remedy: 'use 1-64 characters of `A-Z a-z 0-9 . _ -`',
  }),
  ADDRESS_INVALID: setup({
    meaning: 'an address is not HOST:PORT',
    remedy: 'write it as `127.0.0.1:7401` or `[::1]:7401`',
  }),
  ADDRESS_IN_USE: setup({
    meaning: 'another process uses the port',
    remedy: 'choose another port or stop that process',
  }),
  ADDRESS_UNREACHABLE: setup({
    meaning: 'a host name does not resolve, or the socket cannot be bound',
    remedy: 'check the host and the interface',
  }),
  OPTION_INVALID: setup({
    meaning: 'an option or flag is invalid',
    remedy: 'use a value that the message allows',
  }),
  FILTER_INVALID: setup({
    meaning: 'a worker filter cannot be parsed',
    remedy: 'write it as `key=value,key!=value,key in (a,b),key`',
  }),
  CERT_MISSING: setup({
    meaning: 'a certificate or key file does not exist',
    remedy: 'check the directory, or run `flotilla certs init`',
  }),
  CERT_INVALID: setup({
    meaning: 'a certificate, key or CA is unusable',
    remedy: 'check that key and certificate match, or reissue them',
  }),
  FILE_UNUSABLE: setup({
    meaning: 'a file cannot be read or written',
    remedy: 'check its path, owner and permissions',
  }),
  SERVICE_INVALID: setup({
    meaning: 'a service definition or implementation is incomplete',
    remedy: 'define each method once and implement all of them',
  }),
  START_HOOK_FAILED: setup({
    meaning: "the `onStart` hook of a worker's `lifecycle` has thrown",
    remedy: "fix the error that is the `cause`; the worker's log has its stack",
  }),
  NATIVE_UNAVAILABLE: setup({
    meaning: 'the QUIC engine does not load on this platform or thread, and the options rule out TCP',
    remedy: 'run `flotilla engine build`, or leave `transport.engine` and `transport.protocol` at `auto`',
  }),
  PACKAGE_MISSING: setup({
    meaning: 'a feature needs an optional package',
    remedy: 'install the package named in the message',
  }),
  DATA_DIR_LOCKED: setup({
    meaning: 'another director runs with the data directory, or with a copy of it',
    remedy: 'stop it, or give each node a separate directory',
  }),
  DATA_DIR_FOREIGN: setup({
    meaning: 'the data directory belongs to another node, group or cluster',
    remedy: 'check `--data` and `--id`',
  }),
  FORMAT_UNSUPPORTED: setup({
    meaning: 'this version does not support the data format or the cluster’s features',
    remedy: 'use the version named in the message, or a newer one',
  }),
  DISK_FAILED: setup({
    meaning: 'the disk reported an error; later writes may be lost',
    remedy: 'check the disk, then restart the node',
  }),
  LOG_CORRUPT: setup({
    meaning: 'the write-ahead log is corrupt before its tail; acknowledged entries may be lost',
    remedy: 'run `flotilla wal inspect`, then remove the director and add it again with an empty directory',
  }),
  SNAPSHOT_CORRUPT: setup({
    meaning: 'a snapshot is corrupt',
    remedy: 'unless an older snapshot was used, remove the director and add it again with an empty directory',
  }),
  STATE_MACHINE_FAILED: setup({
    meaning: 'a state machine threw while applying an entry or restoring a snapshot, so the member stopped',
    remedy: 'return errors as replies, identically on every member',
  }),
  LOG_DIVERGED: setup({
    meaning: 'the director applied entries that the cluster later lost, so its state differs',
    remedy:
      'remove it and add it again with an empty directory; the persistence mode `diskFirst` prevents this unless disks lose data',
  }),
  MEMBER_DATA_LOST: setup({
    meaning: 'the data directory is empty or lacks a log, but the cluster relies on the votes stored there',
    remedy:
      'run `flotilla member remove ID` and `flotilla member add ID`, move the data directory aside, start with `--join`, and run `flotilla member promote ID`',
  }),
  PEERS_UNREACHABLE: setup({
    meaning: 'bootstrap needs all --peers, and some are unreachable',
    remedy: 'start them all; check addresses and certificates',
  }),
  PEERS_DISAGREE: setup({
    meaning: 'the directors have different --peers, or some already belong to a cluster',
    remedy: 'give all the same list; use `--join` for directors added later',
  }),
  NOT_ADMITTED: setup({
    meaning: 'the joining director is not a member of the cluster',
    remedy: 'run `flotilla member add ID` first',
  }),
  JOIN_FAILED: setup({
    meaning: 'no cluster member responded at any --join address',
    remedy: 'check that one is running and reachable, and that both sides use the same CA',
  }),
  EVENTS_MISSED: setup({
    meaning: 'membership events were dropped because the consumer was too slow',
    remedy: 'read the member list and iterate again; do less work per event',
  }),
  BACKUP_CORRUPT: setup({
    meaning: 'a backup file is corrupt or incomplete',
    remedy: 'use another backup',
  }),
  IMPORT_UNSUPPORTED: setup({
    meaning: 'an etcd snapshot contains data that Flotilla cannot store, such as an oversized key',
    remedy: 'remove that data in etcd, compact, and save a new snapshot',
  }),
  INTERNAL_LIMIT: setup({
    meaning: 'two built-in limits contradict each other',
    remedy: 'report this as a bug',
  }),
} as const satisfies Record<string, ReasonRow>;

/** Such an error is thrown before anything is sent, and persists until its cause is fixed. */
function setup(texts: Pick<ReasonRow, 'meaning' | 'remedy'>): ReasonRow {
  return {
    code: 'FAILED_PRECONDITION',
    retryable: false,
    maybeExecuted: false,
    arrived: 'no',
    againstPeer: false,
    passing: 'no',
    ...texts,
  };
}
