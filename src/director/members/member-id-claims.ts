import * as v from 'valibot';
import type { NodeId } from '../../base/index.js';
import { jsonPut, type PutOp, readJson } from '../../metadata/index.js';
import { METADATA_GROUP } from '../groups/director-groups.js';

/** The data directory that owns a member id. */
export interface MemberIdClaim {
  readonly node: NodeId;
  readonly dataId: string;
}

/** Returns the key of the claim to a member id of a group. */
export function claimKey(group: number, member: number): string {
  return `${CLAIM_PREFIX}${group === METADATA_GROUP ? '' : `${group}/`}${String(member).padStart(16, '0')}`;
}

export function claimPut(group: number, member: number, { node, dataId }: MemberIdClaim): PutOp {
  return jsonPut(claimKey(group, member), { node, dataId });
}

/** Returns the claims of the founders of a group. Their member ids are 1 to n, assigned in name order. */
export function founderClaims(group: number, founders: Readonly<Record<string, string>>): PutOp[] {
  const nodes = Object.keys(founders).sort();
  return nodes.map((node, at) => claimPut(group, at + 1, { node: node as NodeId, dataId: founders[node] ?? '' }));
}

/** Returns `undefined` when the value is not a claim. */
export function decodeClaim(value: Uint8Array): MemberIdClaim | undefined {
  return readJson(value, (json) => v.parse(claimSchema, json) as MemberIdClaim);
}

const claimSchema = v.object({ node: v.string(), dataId: v.string() });
const CLAIM_PREFIX = '\u0000claims/';
