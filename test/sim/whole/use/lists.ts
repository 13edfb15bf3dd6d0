import { RpcError } from '../../../../src/base/index.js';
import { ListMachine } from '../../../support/list-machine.js';
import type { DirectorMachine } from '../director-machine.js';
import { type Majority, settledSinceMs } from '../majority.js';
import type { World } from '../world.js';

/** A user Raft group to which every director appends texts. */
export const LIST_GROUP = 7;

/** The outcome of a text that a director has appended. */
interface Addition {
  readonly text: string;
  readonly director: DirectorMachine;
  readonly startedMs: number;
  /** The leader according to the director at that time. */
  leader?: string | undefined;
  /** When another leader first answered a later text of this director. */
  overtakenMs?: number;
  /** Its 1-based position in the list; `undefined` if unknown. */
  position?: number;
  /** It was reported as not appended. */
  isRefused?: boolean;
}

export class Lists {
  private readonly additions: Addition[] = [];
  /** The appends that have no reply yet. */
  private readonly waiting = new Set<Addition>();
  private readonly machines = new Map<DirectorMachine, ListMachine>();
  private leadership: { readonly leader: DirectorMachine | undefined; readonly sinceMs: number };
  private readonly world: World;

  constructor(world: World) {
    this.world = world;
    this.leadership = { leader: undefined, sinceMs: 0 };
  }

  /** The state machine of a new process. */
  machineFor(director: DirectorMachine): ListMachine {
    const machine = new ListMachine();
    this.machines.set(director, machine);
    return machine;
  }

  /** Appends texts for as long as the director's process runs. */
  start(director: DirectorMachine): void {
    const { world } = this;
    const life = director.lives;
    const random = director.random.fork(`list ${life}`);
    const pauseMsMax = world.options.isListIdle ? 6_000 : 800;
    const next = (): void => void director.process.setTimer(random.float() * pauseMsMax, begin);
    const begin = (): void => {
      if (world.isQuiet || life !== director.lives) return;
      next();
      const text = `${director.id}-${life}-${this.additions.length}`;
      const addition: Addition = { text, director, startedMs: world.nowMs };
      this.additions.push(addition);
      this.waiting.add(addition);
      this.add(director, addition).then(
        () => this.waiting.delete(addition),
        (thrown: unknown) => {
          this.waiting.delete(addition);
          addition.isRefused = !RpcError.from(thrown).maybeExecuted;
        },
      );
    };
    next();
  }

  leaderAmong(directors: readonly DirectorMachine[]): DirectorMachine | undefined {
    return directors.find(
      ({ isServing, director }) => isServing && director?.group(LIST_GROUP).leadership.isLeading === true,
    );
  }

  /** Whether all directors agree on the group's leader, although nothing is being appended. */
  hasLeader(): boolean {
    const views = this.world.directors.map(({ director }) => director?.group(LIST_GROUP).leadership);
    const leaders = new Set(views.map((view) => view?.leader));
    return leaders.size === 1 && views.some((view) => view?.isLeading === true);
  }

  /**
   * A text that was in flight to an earlier leader must go to the next one as soon as its director knows that leader.
   * Call this periodically. Returns the violation, if any.
   */
  check({ directors, sinceMs }: Majority): string | undefined {
    const { world, waiting } = this;
    const leader = this.leaderAmong(directors);
    if (leader !== this.leadership.leader) this.leadership = { leader, sinceMs: world.nowMs };
    if (leader === undefined) return undefined;
    for (const addition of waiting) {
      const { text, director, startedMs, overtakenMs = Number.POSITIVE_INFINITY } = addition;
      const healthyMs = Math.max(sinceMs, this.leadership.sinceMs, settledSinceMs(world, [director, ...directors]));
      const isDue =
        Math.max(healthyMs, startedMs) <= world.links.agoMs(ANSWER_MS) ||
        Math.max(healthyMs, overtakenMs) <= world.links.agoMs(OVERTAKEN_MS);
      if (!director.isUp || !text.startsWith(`${director.id}-${director.lives}-`)) waiting.delete(addition);
      else if (isDue)
        return `${text} has waited for ${Math.round(world.nowMs - startedMs)} ms although ${leader.id} leads and is well`;
    }
    return undefined;
  }

  /** Returns the violation, if any, once all directors have applied everything. */
  problem(): string | undefined {
    const lists = this.world.directors.map((director) => this.machines.get(director)?.items ?? []);
    const [list = []] = lists;
    if (lists.some((other) => other.join() !== list.join())) return 'the lists of the directors differ';
    const positions = new Map(list.map((text, index) => [text, index + 1]));
    if (positions.size !== list.length) return 'a text is in the list twice';
    for (const { text, position, isRefused } of this.additions) {
      if (position !== undefined && positions.get(text) !== position)
        return `${text} was added as number ${position}, but is number ${positions.get(text)}`;
      if (isRefused === true && positions.has(text)) return `${text} is in the list, but its error says that it is not`;
    }
    return undefined;
  }

  private async add(director: DirectorMachine, addition: Addition): Promise<void> {
    const group = director.director?.group(LIST_GROUP);
    if (group === undefined) return;
    addition.leader = group.leadership.leader;
    const reply = await group.propose(Buffer.from(addition.text), { timeoutMs: TIMEOUT_MS });
    addition.position = Number(Buffer.from(reply).toString());
    this.noteOvertaken(addition, group.leadership.leader);
  }

  /** `answerer` has answered a text. Marks the earlier ones that its director had forwarded to another leader. */
  private noteOvertaken({ director, startedMs }: Addition, answerer: string | undefined): void {
    for (const other of this.waiting) {
      if (other.director !== director || other.startedMs >= startedMs) continue;
      if (![undefined, director.id, answerer].includes(other.leader)) other.overtakenMs ??= this.world.nowMs;
    }
  }
}

const TIMEOUT_MS = 8_000;
/** How long an append may wait once a reachable leader exists. A dead connection is detected after 2.5 s of silence. */
const ANSWER_MS = 3_000;
/** The same when a later text has shown that the new leader is reachable. Lost packets may need retransmission. */
const OVERTAKEN_MS = 400;
