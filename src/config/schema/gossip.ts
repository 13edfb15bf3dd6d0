/** Options of the membership protocol. Unset options take their value from the profile. */
import * as v from 'valibot';
import { choice, duration, flag, integer, ratio, size } from './field.js';

type GossipProfile = 'local' | 'lan' | 'wan';

const LAN = {
  probeIntervalMs: 1_000,
  probeTimeoutMs: 500,
  indirectChecks: 3,
  fallbackProbes: true,
  nacks: true,
  awarenessMax: 8,
  suspicionMult: 4,
  suspicionMaxTimeoutMult: 6,
  retransmitMult: 4,
  gossipIntervalMs: 200,
  gossipNodes: 3,
  gossipToTheDeadMs: 30_000,
  pushPullIntervalMs: 30_000,
  reconnectIntervalMs: 30_000,
  forgetAfterMs: 24 * 3_600_000,
  reclaimAfterMs: 0,
  leaveTimeoutMs: 5_000,
  stallToleranceMs: 500,
  datagramBytesMax: 1_200,
  partitionShare: 0.3,
  partitionMembersMin: 3,
  partitionWindowMs: 60_000,
  partitionHoldMs: 600_000,
  phiThreshold: 8,
};

type GossipProfileValues = Readonly<typeof LAN>;

/** Options that also exist in HashiCorp's memberlist have its published defaults. */
const GOSSIP_PROFILES: Readonly<Record<GossipProfile, GossipProfileValues>> = {
  local: {
    ...LAN,
    probeTimeoutMs: 200,
    indirectChecks: 1,
    suspicionMult: 3,
    retransmitMult: 2,
    gossipIntervalMs: 100,
    gossipToTheDeadMs: 15_000,
    pushPullIntervalMs: 15_000,
    reconnectIntervalMs: 10_000,
  },
  lan: LAN,
  wan: {
    ...LAN,
    probeIntervalMs: 5_000,
    probeTimeoutMs: 3_000,
    suspicionMult: 6,
    gossipIntervalMs: 500,
    gossipNodes: 4,
    gossipToTheDeadMs: 60_000,
    pushPullIntervalMs: 60_000,
    reconnectIntervalMs: 60_000,
    leaveTimeoutMs: 15_000,
    stallToleranceMs: 1_000,
    partitionWindowMs: 300_000,
  },
};

/** The documented default of an option: `1 (local), 3 (lan, wan)`, or just the value if all profiles agree. */
function profileText(option: keyof GossipProfileValues): string {
  const profilesByValue = new Map<string, string[]>();
  for (const [profile, values] of Object.entries(GOSSIP_PROFILES)) {
    const value = String(values[option]);
    profilesByValue.getOrInsert(value, []).push(profile);
  }
  const [first = ''] = profilesByValue.keys();
  if (profilesByValue.size === 1) return first;
  return [...profilesByValue].map(([value, profiles]) => `${value} (${profiles.join(', ')})`).join(', ');
}

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;

export const gossipSchema = v.strictObject({
  profile: v.optional(
    choice(['local', 'lan', 'wan'], {
      what: 'Sets the defaults of this group: `local` for one machine, `lan` for one datacentre, `wan` for several regions.',
    }),
    'lan',
  ),
  probeIntervalMs: v.optional(
    duration(
      { min: 10, max: HOUR_MS },
      {
        what: 'Interval at which each node probes one other node. Suspicion timeouts scale with it.',
        defaultText: profileText('probeIntervalMs'),
      },
    ),
  ),
  probeTimeoutMs: v.optional(
    duration(
      { min: 1, max: HOUR_MS },
      {
        what: 'Timeout of a direct probe, after which indirect probes start. At most `probeIntervalMs`; keep it above the p99 round-trip time.',
        defaultText: profileText('probeTimeoutMs'),
      },
    ),
  ),
  indirectChecks: v.optional(
    integer(
      { min: 0, max: 32 },
      {
        what: 'Number of nodes asked to probe an unresponsive node.',
        smaller: 'one broken link looks like a dead node',
        defaultText: profileText('indirectChecks'),
      },
    ),
  ),
  fallbackProbes: v.optional(
    flag({
      what: 'Probe over a connection when datagrams get no reply. This prevents false failures under heavy packet loss.',
      defaultText: profileText('fallbackProbes'),
    }),
  ),
  nacks: v.optional(
    flag({
      what: 'Nodes report failed indirect probes, so that a slow node can detect its own slowness (Lifeguard).',
      defaultText: profileText('nacks'),
    }),
  ),
  awarenessMax: v.optional(
    integer(
      { min: 1, max: 64 },
      {
        what: 'Maximum factor by which a node extends its timeouts while it is slow itself (Lifeguard). 1 disables this.',
        defaultText: profileText('awarenessMax'),
      },
    ),
  ),
  suspicionMult: v.optional(
    integer(
      { min: 1, max: 100 },
      {
        what: 'Minimum time before a suspected node is declared dead, in units of `max(1, log10(N))` probe intervals for N nodes.',
        defaultText: profileText('suspicionMult'),
      },
    ),
  ),
  suspicionMaxTimeoutMult: v.optional(
    integer(
      { min: 1, max: 100 },
      {
        what: 'Factor by which that time grows if no other node confirms the suspicion (Lifeguard). 1 disables this.',
        defaultText: profileText('suspicionMaxTimeoutMult'),
      },
    ),
  ),
  retransmitMult: v.optional(
    integer(
      { min: 1, max: 100 },
      {
        what: 'Each node sends an update `retransmitMult * ceil(log10(N + 1))` times.',
        defaultText: profileText('retransmitMult'),
      },
    ),
  ),
  gossipIntervalMs: v.optional(
    duration(
      { min: 1, max: HOUR_MS },
      {
        what: 'Interval at which pending updates are sent. An update reaches all N nodes in about `2 * log2(N)` intervals.',
        defaultText: profileText('gossipIntervalMs'),
      },
    ),
  ),
  gossipNodes: v.optional(
    integer(
      { min: 1, max: 64 },
      { what: 'Number of nodes that receive updates per interval.', defaultText: profileText('gossipNodes') },
    ),
  ),
  gossipToTheDeadMs: v.optional(
    duration(
      { min: 0, max: 24 * HOUR_MS },
      {
        what: 'How long a failed node still receives updates, so that it can refute its failure.',
        defaultText: profileText('gossipToTheDeadMs'),
      },
    ),
  ),
  pushPullIntervalMs: v.optional(
    duration(
      { min: 100, max: 24 * HOUR_MS, zero: 'never' },
      {
        what: 'Interval between full member list exchanges (push-pull) with another node, unless probes show that the lists agree. Above 32 nodes it grows with `log2(N)`.',
        defaultText: profileText('pushPullIntervalMs'),
      },
    ),
  ),
  reconnectIntervalMs: v.optional(
    duration(
      { min: 100, max: 24 * HOUR_MS, zero: 'never' },
      {
        what: 'Interval at which some node tries to reach each failed node. This heals partitions.',
        defaultText: profileText('reconnectIntervalMs'),
      },
    ),
  ),
  forgetAfterMs: v.optional(
    duration(
      { min: 1_000, max: 30 * 24 * HOUR_MS },
      {
        what: 'Time after which a node that failed or left is removed from the member list.',
        smaller: 'after a longer partition, nodes find each other only through their join addresses',
        defaultText: profileText('forgetAfterMs'),
      },
    ),
  ),
  reclaimAfterMs: v.optional(
    duration(
      { min: 0, max: 24 * HOUR_MS },
      {
        what: 'Time after which a node at another address may reuse the id of a failed node.',
        defaultText: profileText('reclaimAfterMs'),
      },
    ),
  ),
  leaveTimeoutMs: v.optional(
    duration(
      { min: 0, max: HOUR_MS },
      {
        what: 'How long a leaving node waits for its departure to spread. Workers wait at most 1.5 s, because directors announce it.',
        defaultText: profileText('leaveTimeoutMs'),
      },
    ),
  ),
  stallToleranceMs: v.optional(
    duration(
      { min: 1, max: HOUR_MS, zero: 'off' },
      {
        what: 'If a timer fires this late, the node assumes that it was paused and extends all timeouts by the delay.',
        defaultText: profileText('stallToleranceMs'),
      },
    ),
  ),
  datagramBytesMax: v.optional(
    size(
      { min: 1_200, max: 65_507 },
      {
        what: 'Maximum size of an encrypted gossip datagram. The default fits every path that carries QUIC. Above 1350, all nodes need the same value.',
        defaultText: profileText('datagramBytesMax'),
      },
    ),
  ),
  partitionShare: v.optional(
    ratio(
      { min: 0.01, max: 1 },
      {
        what: 'Fraction of nodes that must be lost within `partitionWindowMs` for a partition to be suspected.',
        defaultText: profileText('partitionShare'),
      },
    ),
  ),
  partitionMembersMin: v.optional(
    integer(
      { min: 1, max: 65_536 },
      {
        what: 'Minimum number of lost nodes for a partition to be suspected.',
        defaultText: profileText('partitionMembersMin'),
      },
    ),
  ),
  partitionWindowMs: v.optional(
    duration(
      { min: 1, max: 24 * HOUR_MS },
      {
        what: 'Window in which lost nodes count towards one partition. Keep it close to the longest suspicion timeout.',
        larger: 'a rolling restart may look like a partition',
        defaultText: profileText('partitionWindowMs'),
      },
    ),
  ),
  partitionPolicy: v.optional(
    choice(['fail', 'hold'], {
      what: 'During a suspected partition, `fail` declares suspected nodes dead as usual. `hold` keeps them suspected, so calls may go to dead workers if no others are left.',
    }),
    'fail',
  ),
  partitionHoldMs: v.optional(
    duration(
      { min: 0, max: 24 * HOUR_MS },
      { what: 'Maximum time for which `hold` keeps nodes suspected.', defaultText: profileText('partitionHoldMs') },
    ),
  ),
  phiThreshold: v.optional(
    ratio(
      { min: 0.1, max: 300 },
      {
        what: "Value of the phi accrual failure detector at which a node's health is 0. A failed probe then counts as evidence of a partition.",
        defaultText: profileText('phiThreshold'),
      },
    ),
  ),
  clockToleranceMs: v.optional(
    duration(
      { min: 1_000, max: HOUR_MS },
      {
        what: 'Maximum clock skew between nodes, and maximum age of a datagram. A node with a larger skew is excluded from gossip.',
      },
    ),
    120_000,
  ),
});

type ParsedGossip = v.InferOutput<typeof gossipSchema>;

/** Options of the membership protocol with every value filled in. */
export type GossipSettings = GossipProfileValues & Pick<ParsedGossip, 'partitionPolicy' | 'clockToleranceMs'>;

/** Fills in the values of the profile. */
export function resolveGossip({ profile, ...given }: ParsedGossip): GossipSettings {
  const set = Object.fromEntries(Object.entries(given).filter(([, value]) => value !== undefined));
  return { ...GOSSIP_PROFILES[profile], ...set } as GossipSettings;
}

/**
 * The options for a `GossipNode`. Intervals of 0, which mean "never", become `Infinity`, and the policy becomes a
 * function.
 */
export function gossipNodeOptions({ clockToleranceMs, partitionPolicy, ...settings }: GossipSettings) {
  const options = {
    ...settings,
    pushPullIntervalMs: settings.pushPullIntervalMs || Number.POSITIVE_INFINITY,
    reconnectIntervalMs: settings.reconnectIntervalMs || Number.POSITIVE_INFINITY,
    stallToleranceMs: settings.stallToleranceMs || Number.POSITIVE_INFINITY,
    partitionPolicy: () => partitionPolicy,
  };
  return { clockToleranceMs, options };
}
