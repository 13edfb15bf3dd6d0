/**
 * Whether a file that has failed may run again. A guarantee that was violated once is broken, even if the next run does not show
 * it. So only listed files are retried, and a new or renamed file is not.
 */
export function mayRetry(file: string): boolean {
  return RETRYABLE.includes(file.replace(/\.\w+\.ts$/, ''));
}

/**
 * Socket tests of ordinary features, which a busy machine can fail. Never list a file that tries to break a guarantee: security,
 * durability, consistency, upgrades, bounded memory, the absence of leaks, or that a fault or a deploy loses no call.
 */
const NAMES_BY_FOLDER: Readonly<Record<string, readonly string[]>> = {
  'integration/benches': ['pipe-endpoint'],
  'integration/cli': ['port-check'],
  'integration/cluster': [
    'batches',
    'caller-stack',
    'calls',
    'client-connection-limit',
    'compression-by-kind',
    'failed-handler',
    'gossip',
    'metrics',
    'misspelt-options',
    'node-stats',
    'reach',
    'services',
    'tracing',
  ],
  'integration/director': ['many-groups', 'network-datagrams', 'refused-question'],
  'integration/http': ['other-software'],
  'integration/rpc': ['addresses', 'late-bulk-port'],
  'integration/testing': ['udp-proxy'],
  'integration/transport': ['transfer-gate'],
  'integration/transport/fallback': ['nodes'],
  'integration/transport/quic': [
    'acknowledgements',
    'congestion',
    'connection',
    'driver-cycle',
    'follow-ups',
    'long-path',
    'options-read',
    'segmentation',
  ],
  'integration/transport/tcp': ['first-calls'],
  'integration/worker': ['readiness', 'reaper-failures'],
  'process/benches': [
    'actors-suite',
    'application-suite',
    'backup-suite',
    'cluster-suite',
    'etcd-suite',
    'fleet-suite',
    'gateway-suite',
    'gossip-suite',
    'jobs-suite',
    'loss-suite',
    'options-suite',
    'overload-suite',
    'pool-suite',
    'raft-suite',
    'resumption-suite',
    'rpc-suite',
    'snapshot-suite',
  ],
  'process/certs': ['openssl-recipe'],
  'process/cli': [
    'gateway',
    'job-investigation',
    'jobs',
    'load-errors',
    'nodes',
    'paused-director',
    'top',
    'troubles',
    'up',
    'up-actors',
    'usage',
    'waiting-worker',
    'watchdog',
  ],
  'process/deployment': ['image'],
  'process/etcd': ['loaded-code'],
  'process/examples': [
    'actors',
    'deployments',
    'image-service',
    'jobs',
    'membership',
    'metadata',
    'python',
    'readiness',
    'streaming',
    'tracing',
    'tutorial',
    'typed-service',
  ],
  'process/http': ['browser'],
  'process/network': ['address-matrix', 'fallback', 'paths'],
  'process/package': ['installed', 'package', 'package-managers', 'runtimes', 'two-copies'],
  'process/system': ['heap-growth'],
  'process/worker': ['node-flags'],
};

/** The paths of the listed files, without their tier and extension. */
export const RETRYABLE: readonly string[] = Object.entries(NAMES_BY_FOLDER).flatMap(([folder, names]) =>
  names.map((name) => `test/${folder}/${name}`),
);
