import type { AnsweringDirector, ClusterMember, DirectorClient, Reach } from '../../admin/index.js';
import { messageOf } from '../../base/index.js';
import { type Finding, ok, warning } from './finding.js';

/** Lets this machine and every director ask all nodes for a sign of life in each traffic class. */
export async function checkLinks(
  client: DirectorClient,
  directors: readonly AnsweringDirector[],
  members: readonly ClusterMember[],
): Promise<Finding[]> {
  const here = client.reach(members, TIMEOUT_MS).then((reaches) => linksFrom('this machine', reaches));
  const there = directors.map(async ({ address, status: { id } }): Promise<Finding[]> => {
    try {
      return linksFrom(id, await client.admin(address).reach({ timeoutMs: 5 * TIMEOUT_MS }));
    } catch (error) {
      const todo = 'use the certificate of an operator (--as); older directors cannot tell';
      return [warning(`links from ${id}`, `unknown: ${messageOf(error)}`, todo)];
    }
  });
  return (await Promise.all([here, ...there])).flat();
}

function linksFrom(from: string, reaches: readonly Reach[]): Finding[] {
  const cut = reaches.flatMap(({ to, problems }) =>
    problems.map(({ trafficClass, address, why }): Finding => {
      const check = `link from ${from} to ${to} (${trafficClass})`;
      const todo = `let UDP pass to ${address} and back; check that ${to} runs and advertises that address`;
      return { check, state: 'failed', found: `no answer from ${address}: ${why}`, todo };
    }),
  );
  return cut.length > 0 ? cut : [ok(`links from ${from}`, `${reaches.length} nodes answer to control, data and bulk`)];
}

const TIMEOUT_MS = 3_000;
