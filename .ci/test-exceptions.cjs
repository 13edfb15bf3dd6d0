/**
 * The tests that may skip, or pass only on a retry, without failing `.ci/run`. An entry names a `file`, and with `title` only the
 * tests whose full title contains that text. Keep both lists short.
 */
const isLinux = process.platform === 'linux';
const isLinuxRoot = isLinux && process.getuid() === 0;

/** An entry applies only where `when` is true. For root on Linux, which is how CI runs, none does. */
exports.skips = [
  { file: 'test/process/cli/full-disks.slow.ts', when: !isLinuxRoot, reason: 'Only root can mount a small tmpfs.' },
  {
    file: 'test/process/cli/troubles.full.ts',
    title: 'names a full disk',
    when: !isLinuxRoot,
    reason: 'Only root can mount a small tmpfs.',
  },
  {
    file: 'test/process/deployment/kubernetes.slow.ts',
    when: !isLinuxRoot,
    reason: 'Only root can create named network namespaces.',
  },
  ...[
    { file: 'test/process/benches/rpc-suite.full.ts', title: 'network namespaces' },
    { file: 'test/process/cli/data-dir-lock.full.ts' },
    { file: 'test/process/cli/watchdog.slow.ts', title: 'process 1' },
    { file: 'test/process/network/address-matrix.slow.ts' },
    { file: 'test/process/network/fallback.slow.ts' },
    { file: 'test/process/network/paths.slow.ts' },
  ].map((test) => ({ ...test, when: !isLinuxRoot, reason: 'Only root can create namespaces.' })),
  {
    file: 'test/unit/storage/disk/data-dir-lock.test.ts',
    when: !isLinux,
    reason: 'It needs the file systems of Linux.',
  },
  ...[
    { file: 'test/integration/transport/quic/paths.test.ts' },
    { file: 'test/integration/cluster/gossip.test.ts', title: 'wildcard address' },
  ].map((test) => ({ ...test, when: !isLinux, reason: 'Only Linux routes all of 127.0.0.0/8 to loopback.' })),
  {
    file: 'test/process/benches/rpc-suite.full.ts',
    title: 'lossy link',
    when: !isLinuxRoot,
    reason: 'Some distributions deny user namespaces or /dev/net/tun to other users.',
  },
  ...[
    { file: 'test/integration/director/network-datagrams.test.ts' },
    { file: 'test/integration/transport/quic/acknowledgements.test.ts' },
    { file: 'test/integration/transport/quic/long-packets.test.ts' },
    { file: 'test/integration/transport/quic/segmentation.test.ts' },
  ].map(({ file }) => ({ file, when: !isLinux, reason: 'Only Linux has UDP GSO and GRO.' })),
];

/** Entries are `{ file, title, suspectedCause }`. A flaky test is a defect of the product until its cause is known. */
exports.quarantine = [];
