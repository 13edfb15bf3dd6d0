import { type Clock, FlotillaError, RpcError } from '../../../src/base/index.js';
import { DemotedWorkers } from '../../../src/client/workers/demoted-workers.js';
import type { RemoteWorker } from '../../../src/client/workers/remote-worker.js';
import { DirectorSearch } from '../../../src/director/members/director-search.js';
import { CommandCall } from '../../../src/metadata/client/requests/command-call.js';
import { ClusterTime } from '../../../src/metadata/machine/cluster-time.js';
import { SessionRetryFilter } from '../../../src/metadata/machine/retry-filter.js';
import { LeaseDeadlines } from '../../../src/metadata/store/lease-deadlines.js';
import { LeaseExpirer } from '../../../src/metadata/store/lease-expirer.js';
import { LeaseKeeper } from '../../../src/metadata/store/lease-keeper.js';
import type { RaftNode } from '../../../src/raft/core/node.js';
import { RaftCore } from '../../../src/raft/core/raft-core.js';
import { CommandRouter, ForwardedCommands } from '../../../src/raft/group/proposals/command-router.js';
import type { SpaceLevel } from '../../../src/raft/index.js';
import { Peer } from '../../../src/raft/network/peer.js';
import { type LinkClass, PeerLink } from '../../../src/raft/network/peer-link.js';
import { RaftService } from '../../../src/raft/network/service.js';
import { IdGuard } from '../../../src/registry/server/id-guard.js';
import { ClientLane } from '../../../src/rpc/channel/lane.js';
import { CallCarrier, methodRef, type NodeChannel } from '../../../src/rpc/index.js';
import { DataDirLock, type DiskFile, type FileSystem } from '../../../src/storage/disk/index.js';
import { type Mutant, replace, replaceGetter } from '../mutation.js';
import { REPEATS_PROBES } from '../raft/mutants.js';

export const MUTANTS: readonly Mutant[] = [
  {
    name: 'calls a request not executed that still waits to be sent',
    breaks: /was executed, but its error says that it was not/,
    install: () => replace(ClientLane.prototype, 'withdraw', () => true),
  },
  {
    name: 'keeps a dead link for data beside a new one for control',
    breaks: /is well and connected with d\d+, but \d+ ms behind it/,
    install: () => {
      let wanted: LinkClass = 'control';
      const { linkFor } = Peer.prototype as unknown as { linkFor(trafficClass: LinkClass, nowMs: number): unknown };
      const restoreLinkFor = replace(
        Peer.prototype,
        'linkFor',
        function choose(this: Peer, trafficClass: LinkClass, nowMs: number) {
          wanted = trafficClass;
          return linkFor.call(this, trafficClass, nowMs);
        },
      );
      const restoreDial = replace(Peer.prototype, 'dial', function dialOne(this: OpenPeer, nowMs: number) {
        const channel = nowMs < this.retryMs || this.network.isClosed ? undefined : this.channelTo();
        if (channel === undefined) return;
        const link = new PeerLink(this as unknown as Peer, wanted, true);
        this.links.add(link);
        this.dialed[wanted]?.retire();
        this.dialed[wanted] = link;
        link.out.push(this.helloFor(wanted));
        void link.read(channel.bidiStream(LINK, link.out, { priority: wanted, timeoutMs: 0 }));
      });
      const { onReceived } = Peer.prototype;
      const restoreOnReceived = replace(
        Peer.prototype,
        'onReceived',
        function confirmAll(this: OpenPeer, link: PeerLink, bytes: number) {
          onReceived.call(this as unknown as Peer, link, bytes);
          for (const other of this.links) {
            other.unansweredMs = 0;
            other.pingedMs = 0;
          }
        },
      );
      return () => {
        restoreLinkFor();
        restoreDial();
        restoreOnReceived();
      };
    },
  },
  {
    name: 'takes a lock without content for a held one',
    breaks: /all directors serve;.*held by somebody/,
    install: () => {
      const acquire = DataDirLock.acquire;
      return replace(DataDirLock, 'acquire', async (...[files, options]: Parameters<typeof acquire>) => {
        const found = await files.read('LOCK').catch(() => undefined);
        if (found !== undefined && !isJson(found)) throw new FlotillaError('DATA_DIR_LOCKED', 'held by somebody');
        return await acquire.call(DataDirLock, withoutSync(files), options);
      });
    },
  },
  {
    name: 'keeps leading with a full disk',
    breaks: /failed although a majority has room/,
    install: () => {
      const { reportSpaceLevel } = RaftCore.prototype;
      return replace(
        RaftCore.prototype,
        'reportSpaceLevel',
        function keepLeading(this: RaftCore, level: SpaceLevel, nowMs: number) {
          const { leadership } = (this as unknown as { readonly node: RaftNode }).node;
          if (leadership !== undefined) leadership.leaveFullDiskMs = Number.POSITIVE_INFINITY;
          reportSpaceLevel.call(this, level, nowMs);
        },
      );
    },
  },
  {
    name: 'lets leases get older while the leader stands still',
    breaks: /has lost its registration although it lives/,
    install: () => {
      const { endExpired } = LeaseExpirer.prototype as unknown as { endExpired(time: ClusterTime): Promise<void> };
      const restoreSkip = replace(ClusterTime.prototype, 'skip', () => undefined);
      const restoreCheck = replace(
        LeaseExpirer.prototype,
        'endExpired',
        function onTime(this: { dueMs: number }, time: never) {
          this.dueMs = Number.POSITIVE_INFINITY;
          return endExpired.call(this, time);
        },
      );
      return () => {
        restoreSkip();
        restoreCheck();
      };
    },
  },
  {
    name: 'asks nobody where the other directors are',
    breaks: /(a write succeeds|all directors serve);.*follows nobody/,
    install: () => replace(DirectorSearch.prototype, 'run', async () => undefined),
  },
  {
    name: 'waits for the answer of a leader that was replaced',
    breaks: /d\d+-\d+-\d+ has waited for \d+ ms although d\d+ leads/,
    install: () => replace(ForwardedCommands.prototype, 'onLeadership', () => undefined),
  },
  {
    name: 'sends a command again that may have been executed',
    breaks: /a text is in the list twice/,
    install: () =>
      replace(
        CommandRouter.prototype,
        'assertRetryable',
        function repeat(this: OpenRouter, error: unknown, deadlineMs: number) {
          const isPassing = error instanceof RpcError && error.code === 'UNAVAILABLE';
          if (!isPassing || this.parts.clock.nowMs() >= deadlineMs) throw error;
        },
      ),
  },
  {
    name: 'keeps a dead connection on which it watches access rules or the registry',
    // A client misses changes of the registry, and a worker registers over the same connection.
    breaks: /ms: all clients know all workers;|is well and connected with a majority, but not registered/,
    install: () => replaceGetter(CallCarrier.prototype, 'heardMs', () => Number.POSITIVE_INFINITY),
  },
  {
    name: 'lets two workers with one id take turns',
    breaks: /another process has taken the registration/,
    install: () => replace(IdGuard.prototype, 'check', async () => undefined),
  },
  {
    name: 'stops calling a worker whose lease has expired',
    breaks: /failed although it could reach \S+: NO_WORKER/,
    install: () =>
      replace(DemotedWorkers.prototype, 'check', function endAll(this: { readonly workers: Set<RemoteWorker> }) {
        return [...this.workers].filter(({ lapse }) => lapse !== undefined);
      }),
  },
  REPEATS_PROBES,
  {
    name: 'appends every retry of a write',
    breaks: /is appended twice/,
    install: () => replace(SessionRetryFilter.prototype, 'shorten', (commands: Uint8Array) => commands),
  },
  {
    name: 'restarts an attempt after 5 s, whatever its progress',
    breaks: /were sent for each byte committed/,
    install: () => {
      const { send } = CommandCall.prototype as unknown as { send(timeoutMs: number): void };
      return replace(CommandCall.prototype, 'send', function hurry(this: CommandCall, timeoutMs: number) {
        send.call(this, Math.min(timeoutMs, 5_000));
      });
    },
  },
  {
    name: 'lets lease renewals wait behind large values',
    breaks: /has lost its lease although no fault/,
    install: () => replace(LeaseKeeper.prototype, 'confirm', async () => undefined),
  },
  {
    name: 'goes by the logged deadlines of leases after an election',
    breaks: /got the lock with token \d+ while c\d still holds it/,
    install: () => {
      const { deadlineOf } = LeaseDeadlines.prototype;
      return replace(
        LeaseDeadlines.prototype,
        'deadlineOf',
        function inheritNothing(this: LeaseDeadlines, lease: never) {
          Reflect.set(this, 'startMs', Number.NEGATIVE_INFINITY);
          return deadlineOf.call(this, lease);
        },
      );
    },
  },
];

/** @throws Error when there is none with this name */
export function mutantNamed(name: string): Mutant {
  const found = MUTANTS.find((mutant) => mutant.name === name);
  if (found === undefined) throw new Error(`there is no mutant that ${name}`);
  return found;
}

/** The same directory, but the content of new files is not synced. */
function withoutSync(files: FileSystem): FileSystem {
  const create = async (name: string): Promise<DiskFile> => {
    const file = await files.create(name);
    file.writeDurably = (bytes, position, done) => file.write(bytes, position, done);
    return file;
  };
  return Object.assign(Object.create(files) as FileSystem, { create });
}

function isJson(bytes: Buffer): boolean {
  try {
    JSON.parse(bytes.toString('utf8'));
    return true;
  } catch {
    return false;
  }
}

const LINK = methodRef(RaftService, 'link');

interface OpenRouter {
  readonly parts: { readonly clock: Clock };
}

/** The members of a peer that a mutant needs, including private ones. */
interface OpenPeer {
  readonly retryMs: number;
  readonly network: { readonly isClosed: boolean };
  readonly links: Set<PeerLink>;
  readonly dialed: Partial<Record<LinkClass, PeerLink | undefined>>;
  channelTo(): NodeChannel | undefined;
  helloFor(trafficClass: LinkClass): Uint8Array;
}
