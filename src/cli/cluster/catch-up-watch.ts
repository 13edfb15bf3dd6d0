import type { DirectorClient, GroupStatus } from '../../admin/index.js';
import { formatDuration } from '../../base/index.js';
import { ProgressLine } from '../output/progress-line.js';

/** Shows on stderr how much of the log a learner has, while `member promote` waits for it to catch up. */
export class CatchUpWatch {
  private readonly client: DirectorClient;
  private readonly id: string;
  private readonly leader: string;
  private readonly line = new ProgressLine();
  private timer: NodeJS.Timeout | undefined;
  private isStopped = false;

  /** @param leader `HOST:PORT` of the leader: only the leader knows how far the other members are */
  constructor(client: DirectorClient, id: string, leader: string) {
    this.client = client;
    this.id = id;
    this.leader = leader;
  }

  start(): void {
    this.timer = setTimeout(() => void this.refresh(), INTERVAL_MS);
  }

  stop(): void {
    this.isStopped = true;
    clearTimeout(this.timer);
    this.line.end();
  }

  private async refresh(): Promise<void> {
    try {
      const { groups } = await this.client.status(this.leader, { timeoutMs: ASK_TIMEOUT_MS });
      const texts = groups.flatMap((group) => catchUpText(group, this.id) ?? []);
      if (!this.isStopped && texts[0] !== undefined) this.line.show(texts[0]);
    } catch {
      // The membership change that runs meanwhile reports the error.
    }
    if (!this.isStopped) this.start();
  }
}

/**
 * How much of the log a learner has, as text. `undefined` when it has caught up, or when the status does not come from
 * the group's leader.
 */
export function catchUpText({ members, lastIndex, snapshotIndex }: GroupStatus, id: string): string | undefined {
  const member = members.find(({ node }) => node === id);
  if (member?.match === undefined || member.isCaughtUp === true) return undefined;
  const silentMs = member.silentMs ?? 0;
  if (silentMs > SILENT_MS) {
    return `waiting for ${id}, which has been silent for ${formatDuration(silentMs)}: is it running?`;
  }
  const share = lastIndex === 0 ? 100 : Math.floor((100 * member.match) / lastIndex);
  const what = member.match < snapshotIndex ? 'is receiving the snapshot, then the log' : 'is catching up';
  return `${id} ${what}: entry ${member.match.toLocaleString('en')} of ${lastIndex.toLocaleString('en')} (${share}%)`;
}

const INTERVAL_MS = 250;
const ASK_TIMEOUT_MS = 2_000;
const SILENT_MS = 3_000;
