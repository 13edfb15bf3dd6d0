import { createHash } from 'node:crypto';
import { ALL_KEYS, type MetadataUser } from '../../metadata/index.js';
import type { EtcdContext } from '../context.js';
import { etcdError } from '../errors.js';
import { type GrpcCall, type GrpcMethods, streaming, unary } from '../grpc/method.js';
import { GrpcError, STATUS } from '../grpc/status.js';
import { ALARM_NAMES, type Alarm } from '../kv/alarms.js';
import { readPages } from '../kv/read-pages.js';
import { idOf } from '../members.js';
import * as pb from '../messages.js';
import type { Draft, Message } from '../protobuf/schema.js';
import { change, nodeOf } from './cluster-service.js';
import { sendSnapshot } from './snapshot.js';

/** etcd's Maintenance service. */
export function maintenanceMethods(context: EtcdContext): GrpcMethods<MetadataUser> {
  return {
    '/etcdserverpb.Maintenance/Status': unary(pb.StatusRequest, pb.StatusResponse, () => statusOf(context)),
    '/etcdserverpb.Maintenance/Alarm': unary(pb.AlarmRequest, pb.AlarmResponse, async (request, call) => {
      const alarms = await runAlarm(context, request, call);
      return { header: context.header(), alarms };
    }),
    // The directors free memory all the time, so there is nothing to do.
    '/etcdserverpb.Maintenance/Defragment': unary(pb.DefragmentRequest, pb.DefragmentResponse, () => ({
      header: context.header(),
    })),
    '/etcdserverpb.Maintenance/Hash': unary(pb.HashRequest, pb.HashResponse, async (_request, call) => {
      return { header: context.header(), hash: (await hashKeys(context, 0, call)).hash };
    }),
    '/etcdserverpb.Maintenance/HashKV': unary(pb.HashKVRequest, pb.HashKVResponse, async ({ revision }, call) => {
      const { hash, hashRevision } = await hashKeys(context, revision, call);
      const { compactRevision } = context.host.store.machine;
      return { header: context.header(), hash, compact_revision: compactRevision, hash_revision: hashRevision };
    }),
    '/etcdserverpb.Maintenance/Snapshot': streaming(pb.SnapshotRequest, pb.SnapshotResponse, async (stream) => {
      for await (const _ of stream.requests()) await sendSnapshot(context, stream, ETCD_VERSION);
    }),
    '/etcdserverpb.Maintenance/MoveLeader': unary(
      pb.MoveLeaderRequest,
      pb.MoveLeaderResponse,
      async (request, call) => {
        if (!context.host.store.group.leadership.isLeading) throw etcdError('notLeader');
        const target = context.host.members().find(({ node }) => idOf(node) === request.targetID);
        if (target === undefined || target.isLearner) throw etcdError('badLeaderTransferee');
        await change(context, { action: 'transfer', node: nodeOf(context, request.targetID) }, call);
        return { header: context.header() };
      },
    ),
    '/etcdserverpb.Maintenance/Downgrade': unary(pb.DowngradeRequest, pb.DowngradeResponse, () => {
      throw new GrpcError(
        STATUS.unimplemented,
        'flotilla: Downgrade is not supported; an older version either reads the data or reports that it cannot',
      );
    }),
  };
}

/** Returns the alarms that were listed, activated or deactivated. An alarm stops all writes, so changing one needs `write:*`. */
async function runAlarm(
  context: EtcdContext,
  { action, memberID, alarm: type }: Message<typeof pb.AlarmRequest>,
  { user, timeoutMs }: GrpcCall<MetadataUser>,
): Promise<readonly Alarm[]> {
  const { alarms } = context;
  await context.barrier(timeoutMs);
  if (action !== GET && !user.may('administer')) user.demand('write:*');
  if (action === GET) return alarms.list().filter(({ alarm }) => type === NONE || alarm === type);
  const alarm = { memberID, alarm: type };
  if (action === ACTIVATE && type !== NONE) await alarms.activate(alarm);
  else if (action === DEACTIVATE && alarms.has(alarm)) await alarms.deactivate(alarm);
  else return [];
  const input = { action: action === ACTIVATE ? 'activate' : 'deactivate', memberID, alarm: ALARM_NAMES[type] };
  context.audit.recordAction(user, 'etcdserverpb.Maintenance/Alarm', input, 'ok');
  return [alarm];
}

function statusOf(context: EtcdContext): Draft<typeof pb.StatusResponse> {
  const { store, node } = context.host;
  const { machine, group } = store;
  const { leader, term } = group.leadership;
  return {
    header: context.header(),
    version: ETCD_VERSION,
    dbSize: machine.bytes,
    leader: leader === undefined ? 0 : idOf(leader),
    raftIndex: group.appliedIndex,
    raftTerm: term,
    raftAppliedIndex: group.appliedIndex,
    errors: [...(leader === undefined ? [etcdError('noLeader').message] : []), ...context.alarms.list().map(textOf)],
    dbSizeInUse: machine.bytes - machine.historyBytes,
    isLearner: context.host.members().some((member) => member.node === node && member.isLearner),
    storageVersion: STORAGE_VERSION,
    dbSizeQuota: machine.usersBytesMax,
  };
}

function textOf({ memberID, alarm }: Alarm): string {
  return `${memberID === 0 ? '' : `memberID:${memberID} `}alarm:${ALARM_NAMES[alarm] ?? alarm} `;
}

/** A checksum of all keys as they were after a revision, which is equal at all directors. */
async function hashKeys(
  context: EtcdContext,
  revision: number,
  call: GrpcCall<MetadataUser>,
): Promise<{ readonly hash: number; readonly hashRevision: number }> {
  const hashRevision = revision > 0 ? revision : context.host.store.machine.revision;
  const hash = createHash('sha256');
  await readPages(context, { range: ALL_KEYS, revision: hashRevision }, call, (items) => {
    for (const { key, value, modRevision, createRevision, version, lease } of items) {
      hash.update(`${key.length} ${value.length} ${createRevision} ${modRevision} ${version} ${lease} `);
      hash.update(key, 'latin1').update(value);
    }
  });
  return { hash: hash.digest().readUInt32BE(0), hashRevision };
}

/** The version of etcd whose API this is. Clients ask for it before they use newer calls. */
export const ETCD_VERSION = '3.6.0';
const STORAGE_VERSION = '3.6.0';
const [GET, ACTIVATE, DEACTIVATE] = [0, 1, 2];
const NONE = 0;
