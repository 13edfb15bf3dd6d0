import type { NodeActivity } from '../node/index.js';
import type { Warning } from './diagnosis/problem.js';
import type { NodeReport } from './director-client.js';
import { groupBy } from './group-by.js';

type Transport = NonNullable<NodeActivity['transport']>;

/** Names the protocol and engine of a node, such as `QUIC (addon)`. */
export function transportName({ engine }: Transport): string {
  if (engine === undefined) return 'TLS over TCP';
  return `QUIC (${engine === 'matrixai' ? '@matrixai/quic' : engine})`;
}

/** Which nodes use which engine, in one line; `undefined` if no node reports it. */
export function formatTransports(reports: readonly NodeReport[]): string | undefined {
  const groups = [...idsBy(reports, transportName)];
  return groups.map(([name, ids]) => `${name} on ${list(ids)}`).join('; ') || undefined;
}

/** Where nodes use TCP instead of QUIC, or cannot fall back to it, and what to do about it. */
export function fallbacksOf(reports: readonly NodeReport[]): Warning[] {
  const withoutQuic = idsBy(reports, ({ whyNoQuic }) => whyNoQuic);
  const explained = [...withoutQuic.values()].flat();
  // A worker's id may be its certificate's id plus a suffix.
  const isExplained = (peer: string): boolean => explained.some((id) => id === peer || id.startsWith(`${peer}-`));
  const pairs = reports.flatMap(({ member: { id }, activity: { transport } }) => {
    const peers = transport?.engine === undefined ? [] : transport.tcpPeers.filter((peer) => !isExplained(peer));
    return peers.map((peer) => [id, peer].sort().join(' and '));
  });
  const blocked = {
    what: `TLS over TCP replaces QUIC between ${list([...new Set(pairs)])}`,
    todo: 'allow UDP between them in both directions; a client also needs a QUIC engine',
  };
  return [
    ...[...withoutQuic].map(([why, ids]) => ({ what: `TLS over TCP replaces QUIC on ${list(ids)}`, todo: why })),
    ...(pairs.length === 0 ? [] : [blocked]),
    ...[...idsBy(reports, ({ whyNoTcp }) => whyNoTcp)].map(([why, ids]) => {
      return { what: `no TCP port on ${list(ids)}, so only peers with QUIC can connect`, todo: why };
    }),
  ];
}

function idsBy(reports: readonly NodeReport[], keyOf: (transport: Transport) => string | undefined) {
  const groups = groupBy(reports, ({ activity: { transport } }) => transport && keyOf(transport));
  return new Map([...groups].map(([key, group]) => [key, group.map(({ member }) => member.id)]));
}

function list(names: readonly string[]): string {
  const more = names.length > NAMED_MAX ? `, and ${names.length - NAMED_MAX} more` : '';
  return `${names.slice(0, NAMED_MAX).join(', ')}${more}`;
}

const NAMED_MAX = 5;
