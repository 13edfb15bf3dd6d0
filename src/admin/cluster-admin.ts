import {
  type AccessRule,
  AccessRules,
  AccessService,
  type DeniedCertificate,
  type KeyLimitUse,
} from '../access/index.js';
import { OPTION, OptionReader, RpcError } from '../base/index.js';
import {
  type Caller,
  type CallOptions,
  captureMessage,
  failedStream,
  type MethodRef,
  methodRef,
} from '../rpc/index.js';
import { ClusterService, type ClusterStatus } from './cluster-service.js';
import {
  DirectorService,
  decodeMembershipReply,
  type MembershipReply,
  type MembershipRequest,
} from './director-service.js';
import type { Reach } from './reach.js';

export interface AdminOptions extends Pick<CallOptions, 'signal'> {
  /** Default 60,000. A promotion waits at most this long for the learner to catch up. */
  readonly timeoutMs?: number | undefined;
  /** Changes the members of this group only. Default: all groups. */
  readonly group?: number | undefined;
}

type RequestOptions = Pick<AdminOptions, 'signal' | 'timeoutMs'>;

/** The result for each group. `unchanged` explains why there was nothing to change. */
export type MembershipChange = MembershipReply['groups'];

/**
 * Administers the directors of the cluster. Any director accepts requests, and forwards changes to the leader. A change
 * is complete when its promise resolves. Requests are idempotent, and a `ClusterClient` retries them automatically when
 * a director fails before it has answered. Only `rotateGossipKeys` and `backup` fail in that case.
 *
 * All methods throw RpcError `MEMBERSHIP_INVALID`, `MEMBERSHIP_BUSY`, `NO_LEADER`, `FORBIDDEN`; `NOT_CONNECTED` when no
 * director could be reached in time; `CONNECTION_LOST` or `DEADLINE` when the outcome is unknown; `CLOSED`.
 */
export class ClusterAdmin {
  private readonly director: DirectorCaller;

  /** @hidden */
  constructor(director: DirectorCaller) {
    this.director = director;
  }

  /**
   * Adds a director as a learner, which receives the log but has no vote. Start the director with `join` afterwards.
   *
   * @param address where it will listen, so that the others can reach it before it has asked to join
   */
  addDirector(id: string, address?: string, options?: AdminOptions): Promise<MembershipChange> {
    return this.change({ action: 'add', node: id as MembershipRequest['node'], address }, options);
  }

  /** Makes a learner a voter once it has caught up. @throws RpcError `MEMBER_NOT_CAUGHT_UP` when that takes too long */
  promoteDirector(id: string, options?: AdminOptions): Promise<MembershipChange> {
    return this.change({ action: 'promote', node: id as MembershipRequest['node'] }, options);
  }

  /** Makes a voter a learner. */
  demoteDirector(id: string, options?: AdminOptions): Promise<MembershipChange> {
    return this.change({ action: 'demote', node: id as MembershipRequest['node'] }, options);
  }

  /** Removes a director from the cluster, whether or not it is running. It cannot rejoin with its old data. */
  removeDirector(id: string, options?: AdminOptions): Promise<MembershipChange> {
    return this.change({ action: 'remove', node: id as MembershipRequest['node'] }, options);
  }

  /** Makes a voter the leader. Writes wait for about a round trip. */
  transferLeadership(id: string, options?: AdminOptions): Promise<MembershipChange> {
    return this.change({ action: 'transfer', node: id as MembershipRequest['node'] }, options);
  }

  /**
   * Starts rotating the key that encrypts gossip datagrams, without downtime: every node accepts the old and the new
   * key until all nodes have the new one. Resolves when the rotation has started. It takes several lease periods;
   * `version` counts its steps.
   *
   * @throws RpcError `MEMBERSHIP_BUSY` during another rotation
   */
  async rotateGossipKeys(options: RequestOptions = {}): Promise<{ readonly version: number }> {
    const { timeoutMs = TIMEOUT_MS, signal } = OPTIONS.read(options);
    // Not safe to retry: the rotation started by the first request would make the second one fail.
    const reply = await this.director.unary(ROTATE, {}, { priority: 'control', timeoutMs, signal });
    return { version: Number((reply as { readonly version?: unknown } | undefined)?.version) };
  }

  /**
   * Immediately replaces the keys that encrypt TLS session tickets, for example after a certificate or a data directory
   * was stolen. Existing sessions cannot be resumed, so each client's next connection makes a full handshake. Workers
   * get their new keys when they renew their leases.
   */
  async rotateTicketKeys(options?: RequestOptions): Promise<void> {
    await this.ask(ROTATE_TICKETS, {}, options);
  }

  /** The options that {@link tune} has changed, with their values. */
  async tuned(options?: RequestOptions): Promise<Readonly<Record<string, unknown>>> {
    const reply = await this.ask(TUNING, {}, options);
    return (reply as { readonly changes: Readonly<Record<string, unknown>> }).changes;
  }

  /**
   * Changes options of all directors at run time, such as `{ 'raft.batch.timeThresholdMs': 5 }`. The changes override
   * the startup options and survive restarts, until they are reset with `null`. The tunable options are `raft.batch.*`,
   * `raft.read.sizeThreshold`, `raft.read.timeThresholdMs`, `raft.persistence.flushThreshold` and `.flushIntervalMs`.
   *
   * @throws RpcError `INPUT_INVALID` for other options and for invalid values
   */
  async tune(
    changes: Readonly<Record<string, number | string | boolean | null>>,
    options?: RequestOptions,
  ): Promise<void> {
    await this.ask(TUNE, { changes }, options);
  }

  /** Makes the director ping every member in each traffic class, 40 per second, and returns the results. */
  async reach(options?: RequestOptions): Promise<readonly Reach[]> {
    return ((await this.ask(REACH, {}, options)) as { readonly reaches: readonly Reach[] }).reaches;
  }

  /** Like {@link reach}, for a sample of at most 200 members. @internal */
  async reachSample(options?: RequestOptions): Promise<readonly Reach[]> {
    return ((await this.ask(REACH, { sample: true }, options)) as { readonly reaches: readonly Reach[] }).reaches;
  }

  /** The access rules, including the default rules of a new cluster. */
  async accessRules(options?: RequestOptions): Promise<AccessRules> {
    const reply = await this.ask(RULES, {}, options);
    return new AccessRules((reply as { readonly rules: readonly AccessRule[] }).rules);
  }

  /**
   * Sets the permissions of the certificates that match `who`. Takes effect on all nodes within a second.
   *
   * @param who `ROLE:ID`, such as `client:web`, `client:web-*` or `worker:*`. Only the most specific rule that matches
   *   an id applies to it
   * @param rights such as `read:shop/*`, `call:text.count` or `administer`. `undefined` removes the rule
   * @throws RpcError `INPUT_INVALID`, also when the caller would lose the permission to administer the cluster
   */
  async setAccess(who: string, rights: readonly string[] | undefined, options?: RequestOptions): Promise<void> {
    await this.ask(SET_RULE, { who, rights }, options);
  }

  /** The quotas for metadata key prefixes, with their usage at the director that answers. */
  async keyLimits(options?: RequestOptions): Promise<readonly KeyLimitUse[]> {
    return ((await this.ask(LIMITS, {}, options)) as { readonly limits: readonly KeyLimitUse[] }).limits;
  }

  /**
   * Sets a quota for the metadata keys that begin with `prefix`. Writes that would exceed it fail with `KV_FULL`.
   *
   * @param limit `bytesMax` counts keys and values, excluding history. An empty object removes the quota
   * @throws RpcError `INPUT_INVALID`
   */
  async setKeyLimit(
    prefix: string,
    { bytesMax, keysMax }: Pick<KeyLimitUse, 'bytesMax' | 'keysMax'>,
    options?: RequestOptions,
  ): Promise<void> {
    await this.ask(SET_LIMIT, { prefix, bytesMax, keysMax }, options);
  }

  /** The certificates on the cluster's deny list. The local deny list files of individual nodes are not included. */
  async deniedCertificates(options?: RequestOptions): Promise<readonly DeniedCertificate[]> {
    const reply = await this.ask(DENIED, {}, options);
    return (reply as { readonly certificates: readonly DeniedCertificate[] }).certificates;
  }

  /**
   * Revokes the key of a certificate, and so all its earlier and later certificates, and closes their connections on all nodes, within a second.
   *
   * @param certificate what `readCertificate` returns, or a SHA-256 fingerprint in lower-case hexadecimal digits. With only the
   *   fingerprint of a certificate, its key is revoked once a director has seen that certificate.
   * @param note the holder, or the reason
   */
  async denyCertificate(certificate: CertificateRef, note = '', options?: RequestOptions): Promise<void> {
    await this.ask(DENY, { ...fingerprintsOf(certificate), note }, options);
  }

  /** Takes all certificates of a key off the deny list. */
  async readmitCertificate(certificate: CertificateRef, options?: RequestOptions): Promise<void> {
    await this.ask(READMIT, fingerprintsOf(certificate), options);
  }

  /** Streams a backup of the user metadata and the custom state machines; see `flotilla restore`. */
  backup(options?: Pick<CallOptions, 'signal' | 'timeoutMs'>): AsyncIterable<Uint8Array> {
    try {
      const checked = OPTIONS.read(options);
      return this.requireGroups(this.director.serverStream(BACKUP, {}, checked) as AsyncIterable<Uint8Array>, checked);
    } catch (error) {
      return failedStream(error);
    }
  }

  /** Rejects a backup of format 1, which holds no groups, from a cluster that runs some. */
  private async *requireGroups(chunks: AsyncIterable<Uint8Array>, options: RequestOptions): AsyncGenerator<Uint8Array> {
    let isFirst = true;
    for await (const chunk of chunks) {
      if (isFirst && chunk instanceof Uint8Array && Buffer.from(chunk).includes('flotilla-backup 1 ')) {
        const { groups } = (await this.ask(STATUS, {}, options)) as ClusterStatus;
        if (groups.some(({ id }) => id !== 0)) {
          const message = 'the director cannot back up custom state machines; upgrade all directors first';
          throw RpcError.of('GROUP_UNKNOWN', message);
        }
      }
      isFirst = false;
      yield chunk;
    }
  }

  private async ask(method: MethodRef, request: unknown, options: RequestOptions = {}): Promise<unknown> {
    const { timeoutMs = TIMEOUT_MS, signal } = OPTIONS.read(options);
    return await this.director.repeatable(method, captureMessage(request, method), {
      priority: 'control',
      timeoutMs,
      signal,
    });
  }

  private async change(request: MembershipRequest, options: AdminOptions = {}): Promise<MembershipChange> {
    return decodeMembershipReply(await this.ask(CHANGE, { ...request, group: OPTIONS.read(options).group }, options))
      .groups;
  }
}

/** Sends administrative requests to a director. */
export interface DirectorCaller extends Pick<Caller, 'unary' | 'serverStream'> {
  /**
   * Makes an idempotent unary call. If the director fails before it has answered, the call is retried on another
   * director, if one is available.
   */
  repeatable(method: MethodRef, input: unknown, options?: CallOptions): Promise<unknown>;
}

const OPTIONS = new OptionReader('INPUT_INVALID', {
  timeoutMs: OPTION.duration,
  signal: OPTION.signal,
  group: OPTION.count,
});
type CertificateRef = Omit<DeniedCertificate, 'note'> | string;

function fingerprintsOf(certificate: CertificateRef): Omit<DeniedCertificate, 'note'> {
  if (typeof certificate === 'string') return { fingerprint: certificate };
  const { fingerprint, keyFingerprint, relatedFingerprints } = certificate;
  return keyFingerprint === undefined ? { fingerprint } : { fingerprint, keyFingerprint, relatedFingerprints };
}

const TUNING = methodRef(DirectorService, 'tuning');
const TUNE = methodRef(DirectorService, 'tune');
const RULES = methodRef(AccessService, 'rules');
const SET_RULE = methodRef(AccessService, 'setRule');
const LIMITS = methodRef(AccessService, 'limits');
const SET_LIMIT = methodRef(AccessService, 'setLimit');
const DENIED = methodRef(AccessService, 'denied');
const DENY = methodRef(AccessService, 'deny');
const READMIT = methodRef(AccessService, 'readmit');
const REACH = methodRef(DirectorService, 'reach');
const CHANGE = methodRef(DirectorService, 'changeMembers');
const STATUS = methodRef(ClusterService, 'status');
const BACKUP = methodRef(DirectorService, 'backup');
const ROTATE = methodRef(DirectorService, 'rotateGossipKeys');
const ROTATE_TICKETS = methodRef(DirectorService, 'rotateTicketKeys');
const TIMEOUT_MS = 60_000;
