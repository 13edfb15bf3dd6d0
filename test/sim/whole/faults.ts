import type { Prng } from '../../../src/base/index.js';
import type { DirectorMachine } from './director-machine.js';
import { KNOWN_MS } from './limits.js';
import type { Machine } from './machine.js';
import type { FaultKind, SlowdownKind } from './options.js';
import { WorkerMachine } from './worker-machine.js';
import type { World } from './world.js';

/** One fault and its duration. The faults of a run are generated in advance, so that the list can be shrunk. */
export interface Fault {
  readonly atMs: number;
  readonly kind: FaultKind | SlowdownKind | 'unready' | 'lostRenewal';
  readonly forMs: number;
  /** Determines its target and details. */
  readonly choice: string;
}

/** Generates the faults of a run. */
export function drawFaults(random: Prng, kinds: ReadonlySet<FaultKind>, fromMs: number, untilMs: number): Fault[] {
  const faults: Fault[] = [];
  const all = [...kinds];
  if (all.length === 0) return faults;
  const everyMs = 500 + random.float() * 4_000;
  for (let atMs = fromMs; atMs < untilMs; atMs += random.float() * 2 * everyMs) {
    const kind = all[random.int(all.length)] as FaultKind;
    // A few last until the end.
    const forMs = random.chance(0.05) ? untilMs - fromMs : 20 + random.float() ** 2 * 8_000;
    faults.push({ atMs: Math.round(atMs), kind, forMs: Math.round(forMs), choice: `${faults.length}` });
  }
  return faults;
}

/** A fault that begins early, and lasts longer than a lease. */
export function drawLongFault(random: Prng, kind: Fault['kind'], choice: string): Fault {
  return { atMs: random.int(3_000), kind, forMs: 5_000 + random.int(7_000), choice };
}

/** Injects faults and ends them. */
export class Faults {
  private readonly world: World;
  private readonly ends = new Set<() => void>();
  private isOver = false;

  constructor(world: World) {
    this.world = world;
  }

  plan(faults: readonly Fault[]): void {
    for (const fault of faults) this.world.after(fault.atMs - this.world.nowMs, () => this.begin(fault));
  }

  /** Ends all faults: everything is up again and connected. */
  end(): void {
    this.isOver = true;
    for (const end of [...this.ends]) end();
    this.world.heal();
    for (const machine of this.world.machines) machine.start();
  }

  private begin({ kind, forMs, choice }: Fault): void {
    const { world } = this;
    const random = world.random.fork(`fault ${choice}`);
    const any = random.chance(0.6)
      ? this.anyDirector(random)
      : (world.machines[random.int(world.machines.length)] as Machine);
    const director = this.anyDirector(random);
    switch (kind) {
      case 'kill':
        if (this.wouldLoseWrites(any)) return;
        any.kill();
        this.until(forMs, () => any.start());
        return;
      case 'restart': {
        // The workloads of a client would mistake its exit for a violation.
        const nodes = [...world.directors, ...world.workers];
        const node = random.chance(0.5) ? director : (nodes[random.int(nodes.length)] as Machine);
        if (this.wouldLoseWrites(node)) return;
        node.restart();
        return;
      }
      case 'power':
        director.losePower();
        this.until(forMs, () => director.start());
        return;
      case 'pause':
        any.pause();
        this.until(forMs, () => any.resume());
        return;
      case 'starve':
        any.starve(0.02 + random.float() * 0.2);
        this.until(forMs * 2, () => any.starve(1));
        return;
      case 'cut':
        if (random.fork('swizzled').chance(0.25)) this.swizzle(random, forMs);
        else this.cut(random, forMs);
        return;
      case 'disk':
        this.harmDisk(director, random, forMs);
        return;
      case 'full':
        director.setDisk({ freeBytes: random.int(4_000) });
        this.until(forMs * 3, () => director.setDisk({}));
        return;
      case 'clock':
        any.process.jumpWallClock((random.float() - 0.5) * 7_200_000);
        any.process.setClockRate(0.97 + random.float() * 0.06);
        return;
      case 'freeze':
        // The host of all directors' virtual machines is paused.
        for (const each of world.directors) each.pause();
        this.until(forMs, () => {
          for (const each of world.directors) each.resume();
        });
        return;
      case 'twin':
        this.startTwin(random, forMs);
        return;
      case 'move':
        this.move(random.chance(0.7) ? director : any, forMs / 4);
        return;
      case 'relocate':
        this.relocate(random, forMs / 4);
        return;
      case 'orphan':
        this.orphan(any, random);
        return;
      case 'replace':
        this.replace(director, random);
        return;
      case 'rot':
        this.rot(director, random, forMs);
        return;
      case 'unready':
        this.makeUnready(random, forMs);
        return;
      case 'lostRenewal':
        world.after(Math.max(0, world.standbyLocks.renewalInMs - RENEWAL_MS / 2), () => this.loseRenewal(forMs));
        return;
      default:
        this.slowDown(kind, random, forMs);
    }
  }

  private makeUnready(random: Prng, forMs: number): void {
    const { workers } = this.world;
    const worker = workers[random.int(workers.length)] as WorkerMachine;
    worker.setReady(false);
    this.until(forMs, () => worker.setReady(true));
  }

  /**
   * The leader confirms a renewal of the standby lock that no later leader finds in its log: the followers' disks hang, and then
   * their power fails. The leader and the holder are cut off from then on, so the holder cannot renew again.
   */
  private loseRenewal(forMs: number): void {
    const { world } = this;
    if (this.isOver) return;
    const followers = world.directors.filter((each) => each !== world.leader);
    const stranded = world.machines.filter((each) => each === world.leader || each === world.standbyLocks.holder);
    for (const follower of followers) follower.setDisk({ isStalled: true });
    this.until(RENEWAL_MS, () => {
      for (const follower of followers) {
        follower.losePower();
        follower.setDisk({});
        follower.start();
      }
      if (this.isOver) return;
      for (const other of world.machines.filter((each) => !stranded.includes(each))) {
        for (const machine of stranded) {
          this.until(forMs, world.cut(machine, other));
          this.until(forMs, world.cut(other, machine));
        }
      }
    });
  }

  /** Nothing dies, but the directors learn late or never that the workers are alive. */
  private slowDown(kind: SlowdownKind, random: Prng, forMs: number): void {
    const { world } = this;
    const { directors, workers } = world;
    if (kind === 'workersCutOff') {
      for (const worker of workers) {
        for (const director of directors) this.until(forMs, world.cut(worker, director));
      }
    } else if (kind === 'slowDisks') {
      // An operation takes half of `diskMsMax` on average.
      const slowness = (2 * (100 + random.float() * 600)) / world.options.diskMsMax;
      for (const director of directors) {
        director.setDisk({ slowness });
        this.until(forMs, () => director.setDisk({}));
      }
    } else {
      for (const node of kind === 'slowNodes' ? [...directors, ...workers] : directors) {
        node.starve(0.1, 500 + random.float() * 2_500);
        this.until(forMs, () => node.starve(1));
      }
    }
  }

  /** One side of the connections between a machine and some others is lost, and the others are not notified. */
  private orphan(machine: Machine, random: Prng): void {
    const { world } = this;
    for (const other of world.machines) {
      const side = random.int(4);
      if (side < 2) world.loseConnections(machine, other, random);
      else if (side === 2) world.loseConnections(other, machine, random);
    }
  }

  /**
   * A director is replaced by a new one, which may have the same id if other directors remain after the old one is
   * removed.
   */
  private replace(director: DirectorMachine, random: Prng): void {
    const { directors, operator } = this.world;
    if (directors.some(({ isRotten }) => isRotten)) return;
    const isSame = directors.length > 1 && random.chance(0.5);
    operator.replace(director, isSame ? director.id : `d${directors.length + 1 + operator.replaced}`);
  }

  /** A disk suffers bit rot, which the director detects at its next start. The other disks must be intact then. */
  private rot(director: DirectorMachine, random: Prng, forMs: number): void {
    const { directors, operator, options, nowMs, movedMs } = this.world;
    if (directors.length < 3 || operator.isBusy || directors.some(({ isRotten }) => isRotten)) return;
    if (!options.hasNames && nowMs < movedMs + KNOWN_MS) return;
    void director.rot(random);
    this.until(forMs, () => {
      director.kill();
      director.start();
    });
  }

  /** Whether a majority has been up too briefly to have recovered all writes that exist only in its memory. */
  private wouldLoseWrites(machine: Machine): boolean {
    const { nowMs, options, directors } = this.world;
    if (!options.isMemoryFirst || !directors.some((director) => director === machine)) return false;
    return directors.some((other) => other !== machine && nowMs - other.healthySinceMs < CATCH_UP_MS);
  }

  /** Whether the director that all nodes can find will fail to restart because of bit rot. */
  private get willLoseFirst(): boolean {
    return this.world.directors[0]?.isRotten === true;
  }

  /** A second worker is accidentally started with the certificate of another. */
  private startTwin(random: Prng, forMs: number): void {
    const { workers } = this.world;
    const { id } = workers[random.int(workers.length)] as Machine;
    const twin = new WorkerMachine(this.world, 'worker', id);
    this.world.twins.push(twin);
    twin.start();
    this.until(forMs, () => twin.kill());
  }

  /**
   * A machine restarts at another address. Without DNS names, one director keeps its address so that all nodes can find
   * it.
   */
  private move(machine: Machine, forMs: number): void {
    const { world } = this;
    if (!world.options.hasNames && (machine === world.directors[0] || this.willLoseFirst)) return;
    if (this.wouldLoseWrites(machine)) return;
    machine.kill();
    machine.host = world.newHost();
    world.movedMs = world.nowMs + forMs;
    this.until(forMs, () => {
      machine.start();
      this.world.tellNewAddresses();
    });
  }

  /**
   * All directors move together and are given the new addresses, as are all other nodes when there are no DNS names.
   * Alternatively the first one stays, no node is reconfigured, and the others must find each other through it.
   */
  private relocate(random: Prng, forMs: number): void {
    const { world } = this;
    const isAnnounced = random.chance(0.5);
    if (!world.options.hasNames && this.willLoseFirst) return;
    const moving = world.directors.slice(isAnnounced ? 0 : 1);
    world.movedMs = world.nowMs + forMs + RETURN_MS;
    for (const director of moving) {
      director.kill();
      director.host = world.newHost();
    }
    const later = (machine: Machine): void =>
      this.until(forMs + random.float() * RETURN_MS, () => {
        machine.start();
        if (!isAnnounced) this.world.tellNewAddresses();
      });
    for (const director of moving) later(director);
    if (isAnnounced) world.knowsAddresses = true;
    if (!isAnnounced || world.options.hasNames) return;
    for (const machine of [...world.workers, ...world.clients]) {
      machine.kill();
      later(machine);
    }
  }

  /** Two halves, a one-way partition, a bridge between two halves, or one isolated machine. */
  private cut(random: Prng, forMs: number): void {
    const { machines } = this.world;
    const kind = random.int(4);
    const pivot = random.chance(0.7) ? this.anyDirector(random) : machines[random.int(machines.length)];
    const sides = new Map(machines.map((machine) => [machine, random.chance(0.5)]));
    const ends: (() => void)[] = [];
    for (const a of machines) {
      for (const b of machines) {
        const isApart = sides.get(a) !== sides.get(b);
        const isCut = [
          isApart,
          isApart && sides.get(a) === true,
          isApart && a !== pivot && b !== pivot,
          (a === pivot) !== (b === pivot),
        ][kind];
        if (isCut) ends.push(this.world.cut(a, b));
      }
    }
    this.until(forMs, () => {
      for (const end of ends) end();
    });
  }

  /** Machines are partitioned one by one, and reconnect in another order ("swizzled", as FoundationDB calls it). */
  private swizzle(random: Prng, forMs: number): void {
    const { world } = this;
    const machines = random.shuffle([...world.machines]);
    for (const machine of machines.slice(0, 2 + random.int(machines.length - 1))) {
      const beginMs = (random.float() * forMs) / 2;
      const endMs = ((1 + random.float()) * forMs) / 2;
      world.after(beginMs, () => {
        if (this.isOver) return;
        const ends = world.machines.flatMap((other) => [world.cut(machine, other), world.cut(other, machine)]);
        this.until(endMs - beginMs, () => {
          for (const end of ends) end();
        });
      });
    }
  }

  /** The disk hangs, is slow or fails for a while. */
  private harmDisk(director: DirectorMachine, random: Prng, forMs: number): void {
    const kind = random.int(5);
    if (kind < 2) director.setDisk({ isStalled: true });
    else if (kind < 4) director.setDisk({ slowness: 5 + random.float() * 50 });
    else director.setDisk({ isFailing: true });
    this.until(forMs, () => director.setDisk({}));
  }

  /** Calls `end` after a time, or when all faults end. */
  private until(forMs: number, end: () => void): void {
    const run = (): void => {
      if (this.ends.delete(run)) end();
    };
    this.ends.add(run);
    this.world.after(forMs, run);
  }

  private anyDirector(random: Prng): DirectorMachine {
    const { directors, leader, lists, options } = this.world;
    const one = directors[random.int(directors.length)] as DirectorMachine;
    if (!random.chance(0.5)) return one;
    // Each group may have a different leader.
    const other = options.hasList && random.chance(0.5) ? lists.leaderAmong(directors) : undefined;
    return other ?? leader ?? one;
  }
}

/** Machines that move together restart within this time of each other. */
const RETURN_MS = 1_000;
/** A renewal of the standby lock is sent and confirmed within this time. */
const RENEWAL_MS = 300;
/** A restarted director has caught up after this time. */
const CATCH_UP_MS = 5_000;
