/** Options of the membership protocol. An option that is not set has the value of the profile. */
import * as v from 'valibot';
import { choice, duration, flag, integer, ratio, size } from './field.js';

/** The values of the gossip options in each profile. Where memberlist has an option, they are those that it publishes. */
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

/** The default of an option in the documentation: `1 (local), 3 (lan, wan)`, or the value alone when all have the same. */
function profileText(option: keyof GossipProfileValues): string {
  const profilesByValue = new Map<string, string[]>();
  for (const [profile, values] of Object.entries(GOSSIP_PROFILES)) {
    const value = String(values[option]);
    profilesByValue.set(value, [...(profilesByValue.get(value) ?? []), profile]);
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
      what: 'Defaults for the other options of this group: `local` for one machine, `lan` for one datacentre, `wan` for several regions.',
      larger:
        '`wan` waits longer before it suspects a node and declares it dead; `local` is faster, but needs a reliable network',
    }),
    'lan',
  ),
  probeIntervalMs: v.optional(
    duration(
      { min: 10, max: HOUR_MS },
      {
        what: 'Each node probes one other node in every interval. The length of suspicions is a multiple of it.',
        defaultText: profileText('probeIntervalMs'),
        larger: 'failures are detected later, and fewer datagrams are sent (two for each probe)',
        smaller: 'more datagrams are sent, and a short stall looks like a failure',
      },
    ),
  ),
  probeTimeoutMs: v.optional(
    duration(
      { min: 1, max: HOUR_MS },
      {
        what: 'Time that a probed node has to answer before other nodes are asked to probe it. At most `gossip.probeIntervalMs`, and more than the 99th percentile of round-trip times.',
        defaultText: profileText('probeTimeoutMs'),
        larger: 'fewer unnecessary indirect probes, but less time for them',
        smaller: 'more unnecessary indirect probes',
      },
    ),
  ),
  indirectChecks: v.optional(
    integer(
      { min: 0, max: 32 },
      {
        what: 'Number of nodes that are asked to probe a node that does not answer.',
        defaultText: profileText('indirectChecks'),
        larger: 'fewer false suspicions when packets are lost, at two to four datagrams for each node asked',
        smaller: 'a broken link between two nodes looks like a dead node',
      },
    ),
  ),
  fallbackProbes: v.optional(
    flag({
      what: 'Probe a node over a connection when datagrams brought no answer. Without this, a cluster of 1,000 nodes declares healthy ones dead at 25% packet loss.',
      defaultText: profileText('fallbackProbes'),
    }),
  ),
  nacks: v.optional(
    flag({
      what: 'Nodes that were asked to probe another one report when they got no answer (Lifeguard). This lets a slow node find out that it is the slow one.',
      defaultText: profileText('nacks'),
    }),
  ),
  awarenessMax: v.optional(
    integer(
      { min: 1, max: 64 },
      {
        what: 'Largest factor by which a node extends its timeouts while it appears to be slow itself (Lifeguard); 1 turns this off.',
        defaultText: profileText('awarenessMax'),
        larger: 'an overloaded node suspects fewer healthy ones, but detects failures later',
        smaller: 'an overloaded node suspects healthy ones',
      },
    ),
  ),
  suspicionMult: v.optional(
    integer(
      { min: 1, max: 100 },
      {
        what: 'Shortest time between the suspicion that a node has failed and the decision that it has. The unit is `max(1, log10(N))` probe intervals, where N is the number of nodes.',
        defaultText: profileText('suspicionMult'),
        larger: 'a suspected node has more time to refute, and failures are detected later',
        smaller: 'slow nodes are declared dead',
      },
    ),
  ),
  suspicionMaxTimeoutMult: v.optional(
    integer(
      { min: 1, max: 100 },
      {
        what: 'Factor by which a suspicion lasts longer than the shortest time when no other node confirms it (Lifeguard); 1 turns this off.',
        defaultText: profileText('suspicionMaxTimeoutMult'),
        larger: 'a suspicion that only one node has lasts longer',
        smaller: 'a node that is cut off declares the others dead sooner',
      },
    ),
  ),
  retransmitMult: v.optional(
    integer(
      { min: 1, max: 100 },
      {
        what: 'Each node sends every update this many times, multiplied by `ceil(log10(N + 1))`, where N is the number of nodes.',
        defaultText: profileText('retransmitMult'),
        larger: 'an update reaches all nodes more surely, and costs more bytes',
        smaller: 'more nodes get an update only by the next push-pull exchange',
      },
    ),
  ),
  gossipIntervalMs: v.optional(
    duration(
      { min: 1, max: HOUR_MS },
      {
        what: 'Interval at which a node sends updates while it has any. An update reaches all N nodes after about `2 * log2(N)` intervals.',
        defaultText: profileText('gossipIntervalMs'),
        larger: 'updates spread more slowly',
        smaller: 'more datagrams after each change',
      },
    ),
  ),
  gossipNodes: v.optional(
    integer(
      { min: 1, max: 64 },
      {
        what: 'Number of nodes to which updates are sent in each interval.',
        defaultText: profileText('gossipNodes'),
        larger: 'updates spread faster, with more datagrams',
        smaller: 'updates spread more slowly',
      },
    ),
  ),
  gossipToTheDeadMs: v.optional(
    duration(
      { min: 0, max: 24 * HOUR_MS },
      {
        what: 'Time for which a failed node still receives updates, so that it can refute its failure.',
        defaultText: profileText('gossipToTheDeadMs'),
        larger: 'more datagrams are sent to dead nodes',
        smaller: 'a node that was unreachable comes back only by a push-pull exchange',
      },
    ),
  ),
  pushPullIntervalMs: v.optional(
    duration(
      { min: 100, max: 24 * HOUR_MS, zero: 'never' },
      {
        what: 'Interval at which a node compares its list of members with that of another node, over a connection (push-pull). Above 32 nodes the interval grows with `log2(N)`.',
        defaultText: profileText('pushPullIntervalMs'),
        larger: 'a node that missed an update learns of it later',
        smaller: 'more connections',
      },
    ),
  ),
  reconnectIntervalMs: v.optional(
    duration(
      { min: 100, max: 24 * HOUR_MS, zero: 'never' },
      {
        what: 'Interval at which some node of the cluster tries to reach each failed node.',
        defaultText: profileText('reconnectIntervalMs'),
        larger: 'the parts of a partitioned cluster find each other later',
        smaller: 'more attempts to connect to dead nodes',
      },
    ),
  ),
  forgetAfterMs: v.optional(
    duration(
      { min: 1_000, max: 30 * 24 * HOUR_MS },
      {
        what: 'Time after which a node that failed or left is removed from the list of members. It is not contacted any more.',
        defaultText: profileText('forgetAfterMs'),
        larger: 'failed nodes stay listed for longer',
        smaller: 'after a longer partition, nodes find each other only by their configured addresses to join',
      },
    ),
  ),
  reclaimAfterMs: v.optional(
    duration(
      { min: 0, max: 24 * HOUR_MS },
      {
        what: 'Time after which a node at another address may use the id of a failed node.',
        defaultText: profileText('reclaimAfterMs'),
        larger: 'a node that restarts at another address must wait',
        smaller: 'two nodes with the same id are noticed less often',
      },
    ),
  ),
  leaveTimeoutMs: v.optional(
    duration(
      { min: 0, max: HOUR_MS },
      {
        what: 'Longest time that a leaving node waits until others know that it leaves. Workers wait 1.5 seconds at most, because directors tell the others.',
        defaultText: profileText('leaveTimeoutMs'),
        larger: 'a node that can reach no other one stops later',
        smaller: 'other nodes may have to detect its end by probes',
      },
    ),
  ),
  stallToleranceMs: v.optional(
    duration(
      { min: 1, max: HOUR_MS, zero: 'off' },
      {
        what: 'When a timer fires later than this, the node assumes that it was stalled itself, and extends all timeouts by the delay.',
        defaultText: profileText('stallToleranceMs'),
        larger: 'a node that was stalled suspects others',
        smaller: 'short delays of a busy node slow down the detection of failures',
      },
    ),
  ),
  datagramBytesMax: v.optional(
    size(
      { min: 1_200, max: 65_507 },
      {
        what: 'Maximum size of a gossip datagram, after encryption. The default fits every path that carries QUIC. Above 1350, all nodes must have the same value.',
        defaultText: profileText('datagramBytesMax'),
        larger: "above the path's MTU, datagrams are fragmented and lost more often",
        smaller: 'fewer updates fit into a datagram',
      },
    ),
  ),
  partitionShare: v.optional(
    ratio(
      { min: 0.01, max: 1 },
      {
        what: 'A partition is suspected when this fraction of the nodes is lost within `gossip.partitionWindowMs`.',
        defaultText: profileText('partitionShare'),
        larger: 'a small partition looks like many failures',
        smaller: 'a rack that loses power looks like a partition',
      },
    ),
  ),
  partitionMembersMin: v.optional(
    integer(
      { min: 1, max: 65_536 },
      {
        what: 'A partition is suspected only when at least this many nodes are lost.',
        defaultText: profileText('partitionMembersMin'),
        larger: 'small clusters never suspect a partition',
        smaller: 'a single failure looks like a partition',
      },
    ),
  ),
  partitionWindowMs: v.optional(
    duration(
      { min: 1, max: 24 * HOUR_MS },
      {
        what: 'Time within which lost nodes count towards the same partition. It should be about as long as the longest suspicion.',
        defaultText: profileText('partitionWindowMs'),
        larger: 'a rolling restart may look like a partition',
        smaller: 'a partition is missed, because its losses are noticed too far apart',
      },
    ),
  ),
  partitionPolicy: v.optional(
    choice(['fail', 'hold'], {
      what: 'Treatment of suspected nodes during a suspected partition. With `fail` they are declared dead as usual. With `hold` they stay suspected, for `gossip.partitionHoldMs` at most.',
      larger: 'with `hold`, calls may go to dead workers when no better ones are left',
    }),
    'fail',
  ),
  partitionHoldMs: v.optional(
    duration(
      { min: 0, max: 24 * HOUR_MS },
      {
        what: 'Longest time that nodes stay suspected with the partition policy `hold`.',
        defaultText: profileText('partitionHoldMs'),
        larger: 'dead nodes stay listed for longer',
        smaller: 'nodes are declared dead during a long partition',
      },
    ),
  ),
  phiThreshold: v.optional(
    ratio(
      { min: 0.1, max: 300 },
      {
        what: 'Value of phi (Hayashibara et al. 2004) at which the health of a node is 0. A failed probe then counts as a sign of a partition.',
        defaultText: profileText('phiThreshold'),
        larger: 'late answers lower the health of a node less',
        smaller: 'late answers lower the health of a node more',
      },
    ),
  ),
  clockToleranceMs: v.optional(
    duration(
      { min: 1_000, max: HOUR_MS },
      {
        what: 'Largest difference between the clocks of two nodes, and largest age of a gossip datagram.',
        larger: 'more memory for the detection of replayed datagrams',
        smaller: 'a node with a wrong clock is excluded from the gossip',
      },
    ),
    120_000,
  ),
});

type Parsed = v.InferOutput<typeof gossipSchema>;

/** Options of the membership protocol with every value filled in. */
export type GossipSettings = GossipProfileValues & Pick<Parsed, 'partitionPolicy' | 'clockToleranceMs'>;

/** Fills in the values of the profile. */
export function settleGossip({ profile, ...given }: Parsed): GossipSettings {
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
