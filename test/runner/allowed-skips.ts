/** The tests that may skip without failing `.ci/run`. Keep the list short. */

interface AllowedSkip {
  readonly file: string;
  /** Limits the entry to the tests whose full title contains this text. */
  readonly title?: string;
  /** Whether the entry applies here. For root on Linux, which is how CI runs, none does. */
  readonly when: boolean;
  readonly reason: string;
}

export function maySkip(file: string, title: string): boolean {
  return ALLOWED_SKIPS.some((entry) => entry.when && entry.file === file && title.includes(entry.title ?? ''));
}

const isLinux = process.platform === 'linux';
const isLinuxRoot = isLinux && process.getuid?.() === 0;

export const ALLOWED_SKIPS: readonly AllowedSkip[] = [
  { file: 'test/process/cli/full-disks.full.ts', when: !isLinuxRoot, reason: 'Only root can mount a small tmpfs.' },
  {
    file: 'test/process/cli/troubles.full.ts',
    title: 'names a full disk',
    when: !isLinuxRoot,
    reason: 'Only root can mount a small tmpfs.',
  },
  {
    file: 'test/process/deployment/kubernetes.full.ts',
    when: !isLinuxRoot,
    reason: 'Only root can create named network namespaces.',
  },
  ...[
    { file: 'test/process/benches/rpc-suite.smoke.ts', title: 'network namespaces' },
    { file: 'test/process/cli/data-dir-lock.full.ts' },
    { file: 'test/process/cli/watchdog.full.ts', title: 'process 1' },
    { file: 'test/process/deployment/init.full.ts' },
    { file: 'test/process/network/address-matrix.full.ts' },
    { file: 'test/process/network/fallback.full.ts' },
    { file: 'test/process/network/paths.full.ts' },
  ].map((test) => ({ ...test, when: !isLinuxRoot, reason: 'Only root can create namespaces.' })),
  {
    file: 'test/unit/storage/disk/data-dir-lock.test.ts',
    when: !isLinux,
    reason: 'It needs the file systems of Linux.',
  },
  ...[
    { file: 'test/process/storage/flushes/commands.slow.ts' },
    { file: 'test/process/storage/flushes/directors.slow.ts' },
    { file: 'test/process/storage/flushes/node-file-system.slow.ts' },
  ].map(({ file }) => ({ file, when: !isLinux, reason: 'Only Linux has strace.' })),
  ...[
    { file: 'test/integration/transport/quic/paths.slow.ts' },
    { file: 'test/integration/cluster/gossip.slow.ts', title: 'wildcard address' },
  ].map((test) => ({ ...test, when: !isLinux, reason: 'Only Linux routes all of 127.0.0.0/8 to loopback.' })),
  ...[
    { file: 'test/process/benches/rpc-suite.smoke.ts', title: 'lossy link' },
    { file: 'test/process/benches/overload-suite.smoke.ts', title: 'emulated link' },
  ].map((test) => ({
    ...test,
    when: !isLinuxRoot,
    reason: 'Some distributions deny user namespaces or /dev/net/tun to other users.',
  })),
  ...[
    { file: 'test/integration/director/network-datagrams.slow.ts' },
    { file: 'test/integration/transport/quic/acknowledgements.test.ts' },
    { file: 'test/integration/transport/quic/long-packets.slow.ts' },
    { file: 'test/integration/transport/quic/segmentation.test.ts' },
  ].map(({ file }) => ({ file, when: !isLinux, reason: 'Only Linux has UDP GSO and GRO.' })),
  {
    file: 'test/integration/cluster/failure-detection.slow.ts',
    title: 'after a pause',
    when: process.platform === 'win32',
    reason: 'Windows cannot pause a process.',
  },
  ...[
    { file: 'test/integration/ownership/endings.slow.ts' },
    { file: 'test/integration/ownership/endings.full.ts' },
    { file: 'test/process/worker/runner-shutdown.full.ts', title: 'nested thread' },
  ].map((test) => ({ ...test, when: !isLinux, reason: 'Only Linux has /proc.' })),
];
