import type { ReasonRow } from './reason-row.js';

/** The reasons of errors that do not belong to a call. */
export const SETUP_REASONS = {
  ID_INVALID: setup({
    meaning: 'a node id or role is malformed',
    remedy: 'use 1-64 characters of A-Z a-z 0-9 . _ -',
  }),
  ADDRESS_INVALID: setup({
    meaning: 'an address is not HOST:PORT',
    remedy: 'write it as 127.0.0.1:7401 or [::1]:7401',
  }),
  ADDRESS_IN_USE: setup({
    meaning: 'another process holds the UDP port',
    remedy: 'choose another port or stop that process',
  }),
  ADDRESS_UNREACHABLE: setup({
    meaning: 'a host name does not resolve or the socket cannot be bound',
    remedy: 'check the host and the interface',
  }),
  OPTION_INVALID: setup({
    meaning: 'an option or flag has a value outside what is allowed',
    remedy: 'use a value from the allowed range named in the message',
  }),
  FILTER_INVALID: setup({
    meaning: 'a worker filter cannot be parsed',
    remedy: 'write it as key=value,key!=value,key in (a,b),key',
  }),
  CERT_MISSING: setup({
    meaning: 'a certificate or key file does not exist',
    remedy: 'run `flotilla certs init` or give the right directory',
  }),
  CERT_INVALID: setup({
    meaning: 'a certificate, key or authority cannot be used',
    remedy: 'issue it again and check that key and certificate belong together',
  }),
  FILE_UNUSABLE: setup({
    meaning: 'a file cannot be read or written',
    remedy: 'check its path, owner and permissions',
  }),
  SERVICE_INVALID: setup({
    meaning: 'a service definition or implementation is incomplete',
    remedy: 'define each method once and implement all of them',
  }),
  NATIVE_UNAVAILABLE: setup({
    meaning: 'the chosen QUIC engine does not load on this platform or in this thread, and the options rule out TCP',
    remedy:
      'build the addon with `npm run build:engine`, or leave `transport.engine` and `transport.protocol` at `auto`',
  }),
  PACKAGE_MISSING: setup({
    meaning: 'an optional package that a feature needs is not installed',
    remedy: 'install the package that the message names',
  }),
  DATA_DIR_LOCKED: setup({
    meaning: 'another process uses the data directory',
    remedy: 'stop that process, or give each node a directory of its own',
  }),
  DATA_DIR_FOREIGN: setup({
    meaning: 'the data directory belongs to another node, group or cluster',
    remedy: 'check --data and --id',
  }),
  FORMAT_UNSUPPORTED: setup({
    meaning: 'data was written in a format, or a cluster uses features, that this version of Flotilla does not know',
    remedy: 'use the version that the message names, or a newer one',
  }),
  DISK_FAILED: setup({
    meaning: 'the disk reported an error, and data written since may be lost',
    remedy: 'check the disk, then restart the node: it recovers what is on disk',
  }),
  LOG_CORRUPT: setup({
    meaning: 'the write-ahead log is damaged before its end, so acknowledged entries may be lost',
    remedy:
      'run `flotilla wal inspect`; then remove the director from the cluster and add it again with an empty directory',
  }),
  SNAPSHOT_CORRUPT: setup({
    meaning: 'a snapshot is damaged',
    remedy:
      'nothing if an older snapshot is used; otherwise remove the director from the cluster and add it again with an empty directory',
  }),
  STATE_MACHINE_FAILED: setup({
    meaning: 'a state machine threw an error while it applied an entry or restored a snapshot, so this member stops',
    remedy: 'correct the state machine: it must return an error as its reply, the same one on every member',
  }),
  LOG_DIVERGED: setup({
    meaning: 'the director has applied entries that the cluster has lost since, so its copy of the state differs',
    remedy:
      'remove the director from the cluster and add it again with an empty directory; use `diskFirst`, with which this cannot happen unless disks lose data',
  }),
  MEMBER_DATA_LOST: setup({
    meaning: 'the data directory is empty or lacks a log, but the cluster relies on the votes that were stored there',
    remedy: 'run `flotilla member remove ID` and `flotilla member add ID`, then start the director with --join',
  }),
  PEERS_UNREACHABLE: setup({
    meaning: 'a new cluster starts only when all its --peers can be reached, and some could not',
    remedy: 'start all of them; check addresses and certificates',
  }),
  PEERS_DISAGREE: setup({
    meaning: 'the directors were started with different --peers, or some of them belong to a cluster already',
    remedy: 'give all of them the same list; start a director that is added later with --join',
  }),
  NOT_ADMITTED: setup({
    meaning: 'the director is not a member of the cluster it wants to join',
    remedy: 'run `flotilla member add ID` first',
  }),
  JOIN_FAILED: setup({
    meaning: 'no member of the cluster answered at any of the addresses given with --join',
    remedy:
      'check that one of them runs, that UDP packets reach it, and that both have certificates of the same authority',
  }),
  EVENTS_MISSED: setup({
    meaning: 'a reader of membership events was too slow, and some events were dropped',
    remedy: 'read the list of members and start a new iteration; do less work between two events',
  }),
  BACKUP_CORRUPT: setup({
    meaning: 'a backup file is damaged or incomplete',
    remedy: 'use another backup',
  }),
  IMPORT_UNSUPPORTED: setup({
    meaning:
      'an etcd snapshot is intact, but has data that the metadata cannot hold, such as a key above the size limit',
    remedy: 'remove what the message names in etcd, compact its history, and save another snapshot',
  }),
  INTERNAL_LIMIT: setup({
    meaning: 'two limits contradict each other',
    remedy: 'report it: this is a bug',
  }),
} as const satisfies Record<string, ReasonRow>;

/** Such an error is thrown before anything is sent, and it remains until somebody corrects its cause. */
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
