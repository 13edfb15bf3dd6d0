import type { AfterPersist, Effects } from '../../../src/raft/core/effects.js';
import { heartbeatOf } from '../../../src/raft/core/leadership/quiescence.js';
import { reconcileStoredLog } from '../../../src/raft/core/log/restore.js';
import type { RaftMessage } from '../../../src/raft/core/message.js';
import type { RaftNode } from '../../../src/raft/core/node.js';
import { RaftCore } from '../../../src/raft/core/raft-core.js';
import { SAFETY_RULES } from '../../../src/raft/core/safety-rules.js';
import type { MemberId } from '../../../src/raft/index.js';
import { SimApplier } from './sim-applier.js';
import type { Watched } from './sim-checks.js';
import type { EngineParts, SimEngine } from './sim-engine.js';
import { SimKv } from './sim-kv.js';
import { SimLiveness } from './sim-liveness.js';
import type { Answer, Question } from './sim-requests.js';
import { SimService } from './sim-service.js';
import type { Found } from './sim-storage.js';

/** Opens the disk and starts a core on its contents. @throws FlotillaError when the disk is damaged or fails */
export async function startDirect(parts: EngineParts): Promise<SimEngine> {
  const { storage, host, initialState } = parts;
  const kv = new SimKv(host.faults.skipsDeduplication === true);
  const found = await storage.open(initialState, kv.machine);
  const { meta } = found.snapshot ?? {};
  if (meta !== undefined) await kv.machine.restore(storage.snapshots.read(meta));
  kv.restored(meta?.index ?? 0);
  return new DirectEngine(parts, kv, found);
}

/** Drives a core in the simplest way that obeys the rules for its effects. Deliberate bugs are injected here. */
class DirectEngine implements SimEngine {
  readonly core: RaftCore;
  private readonly parts: EngineParts;
  private readonly kv: SimKv;
  private readonly service: SimService;
  private readonly applier: SimApplier;
  private readonly watched: Watched;
  private readonly liveness: SimLiveness;
  private waiting: AfterPersist[] = [];
  private durable = 0;
  private wakeAtMs = Number.POSITIVE_INFINITY;

  constructor(parts: EngineParts, kv: SimKv, { log, snapshot }: Found) {
    const { host, id, random, storage, process } = parts;
    const { faults, options, rules, checks } = host;
    const found = reconcileStoredLog(log, snapshot?.meta);
    const hardState = faults.forgetsVote === true ? { ...found.hardState, vote: undefined } : found.hardState;
    this.parts = parts;
    this.kv = kv;
    this.liveness = new SimLiveness(parts, (member) => this.changed(member));
    if (snapshot !== undefined) checks.state(id, snapshot.meta.index, kv.machine.stateHash());
    const coreParts = { id, random, nowMs: parts.nowMs(), options };
    this.core = new RaftCore(coreParts, { ...found, hardState }, { ...SAFETY_RULES, ...rules });
    if (faults.rushesElections === true) rushElections(this.core);
    checks.restarted(id, hardState, this.core.status().lastIndex);
    this.watched = { id, core: this.core, commit: 0, ledTerm: 0 };
    storage.log.onProgress(() => this.core.reportDiskProgress(parts.nowMs()));
    const pump = () => this.pump();
    this.service = new SimService({ id, kv, process, pump, nowMs: parts.nowMs }, this.core, host);
    this.applier = new SimApplier({ id, core: this.core, kv, storage, pump, isAlive: parts.isAlive }, host);
  }

  get appliedIndex(): number {
    return this.kv.index;
  }

  stateHash(): string {
    return this.kv.machine.stateHash();
  }

  receive(from: MemberId, message: RaftMessage): void {
    const isOutdated = message.type === 'quietRequest' && !this.liveness.isAlive(from, message.epoch);
    this.core.step(from, isOutdated ? heartbeatOf(message) : message, this.parts.nowMs());
    this.pump();
  }

  alive(from: MemberId, epoch: number): void {
    this.liveness.onAlive(from, epoch);
  }

  ask(question: Question, answer: (answer: Answer) => void): void {
    this.service.ask(question, answer);
  }

  proposeHere(): void {
    throw new Error('expected: drivers of one kind in a run');
  }

  propose(): boolean {
    return this.service.proposeNoise();
  }

  snapshot(keep: number): void {
    this.applier.snapshot(keep);
  }

  pump(): void {
    const { host, id } = this.parts;
    if (!this.parts.isAlive()) return;
    this.core.reportEpoch(host.shape.isSleepy ? this.liveness.epoch : undefined);
    this.core.reportSpaceLevel(this.parts.storage.log.spaceLevel, this.parts.nowMs());
    const effects = this.core.drain();
    host.checks.look(this.watched, effects);
    for (const message of effects.sendNow) {
      if (message.type === 'installSnapshot') host.sendSnapshot(id, message);
      else host.send(id, message);
    }
    this.persist(effects);
    this.applier.add(effects.apply);
    for (const read of effects.readStates) this.service.readState(read);
    for (const event of effects.events) {
      if (event.type === 'steppedDown' && event.hasQuiescedFollowers) this.liveness.beginEpoch();
      host.heard(id, event);
    }
    this.arm();
  }

  private changed(member: MemberId): void {
    const { role, leader } = this.core.status();
    if (role !== 'leader' && leader !== member) return;
    this.core.reportNodeChange((id) => this.liveness.heardMs(id), this.parts.nowMs());
    this.pump();
  }

  private persist({ persist, sendAfterPersist }: Effects): void {
    const { storage, host, process, isAlive } = this.parts;
    if (sendAfterPersist.messages.length > 0) this.waiting.push(sendAfterPersist);
    if (persist !== undefined) {
      const { sequence } = persist;
      const isEarly = host.faults.acknowledgesEarly === true;
      host.events.stir();
      storage.log.write(persist, (error) => {
        if (!isAlive()) return;
        if (error !== undefined) this.parts.fail();
        else if (!isEarly) this.acknowledge(sequence);
      });
      if (isEarly) process.setTimer(0, () => this.acknowledge(sequence));
    }
    this.release();
  }

  private acknowledge(sequence: number): void {
    this.durable = Math.max(this.durable, sequence);
    this.release();
    this.core.persisted(sequence, this.parts.nowMs());
    this.pump();
  }

  private release(): void {
    const { host, id } = this.parts;
    while (this.waiting[0] !== undefined && this.waiting[0].sequence <= this.durable) {
      for (const message of this.waiting.shift()?.messages ?? []) host.send(id, message);
    }
  }

  /** Wakes up when the core has work. */
  private arm(): void {
    const { host, process, worldMsUntil } = this.parts;
    const { nowMs } = host.events;
    const dueMs = nowMs + worldMsUntil(this.core.nextDeadlineMs());
    if (dueMs >= this.wakeAtMs || dueMs === Number.POSITIVE_INFINITY) return;
    const { life } = process;
    this.wakeAtMs = Math.max(dueMs, nowMs);
    host.events.after(this.wakeAtMs - nowMs + 0.001, () =>
      process.enter(life, () => {
        this.wakeAtMs = Number.POSITIVE_INFINITY;
        this.core.tick(this.parts.nowMs());
        this.pump();
      }),
    );
  }
}

/** Makes a core's state report a pending vote only while `persisted` runs, which needs it to count the vote. */
function rushElections(core: RaftCore): void {
  const { node } = core as unknown as { readonly node: RaftNode };
  const persisted = core.persisted.bind(core);
  let isPersisting = false;
  Object.defineProperty(node, 'isWritingVote', { get: () => isPersisting && !node.persistence.isDurable(node) });
  core.persisted = (sequence, nowMs) => {
    isPersisting = true;
    persisted(sequence, nowMs);
    isPersisting = false;
  };
}
