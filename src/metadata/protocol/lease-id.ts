import { hashId, type NodeId, type NodeRole, type Random } from '../../base/index.js';

/** Identifies the owner of a lease: a 24-bit number that only one identity has; see `LeaseOwners`. */
export type LeaseOwner = number;

/** The number that an identity gets unless another has it: a hash of its role and id. Leases without an owner record carry it too. */
export function preferredOwner({ role, id }: { readonly role: NodeRole; readonly id: NodeId }): LeaseOwner {
  return hashId(`${role}/${id}`) >>> 8;
}

export function nextOwner(owner: LeaseOwner): LeaseOwner {
  return (owner + 1) % (OWNED_IDS / NUMBERS);
}

/**
 * Generates a random id for a lease or session of `owner`: bit 52, the 24 owner bits, and 28 random bits. Every
 * director can therefore derive the owner from the id alone, even before it has applied the command that created the
 * lease.
 */
export function drawLeaseId(owner: LeaseOwner, random: Random): number {
  return OWNED_IDS + owner * NUMBERS + random.int(NUMBERS);
}

/**
 * Whether `owner` may use a lease. Smaller ids, which the state machine assigns sequentially, have no owner: those of
 * the cluster, which users cannot use anyway, and those that were granted at a command level without owned
 * leases.
 */
export function mayUseLease(lease: number, owner: LeaseOwner | undefined): boolean {
  return !isOwnedLease(lease) || ownerOfLease(lease) === owner;
}

/** The owner of the lease; `undefined` when the id has no owner. */
export function ownerOfLease(lease: number): LeaseOwner | undefined {
  return isOwnedLease(lease) ? Math.floor((lease - OWNED_IDS) / NUMBERS) : undefined;
}

export function isOwnedLease(lease: number): boolean {
  return lease >= OWNED_IDS;
}

/** The id that a lease gets instead when `lease` is in use: the next one of the same owner. */
export function nextLeaseId(lease: number): number {
  return (lease + 1) % NUMBERS === 0 ? lease + 1 - NUMBERS : lease + 1;
}

const OWNED_IDS = 2 ** 52;
/** How many different leases an owner can have. */
const NUMBERS = 2 ** 28;
