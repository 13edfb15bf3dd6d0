import { expect } from 'chai';
import * as fc from 'fast-check';
import type { Actor } from '../../../src/actors/index.js';
import { RpcError } from '../../../src/base/index.js';
import { Scripted, ScriptedCluster } from './scripted.js';

interface State {
  count: number;
  list: { id: number }[];
  map: Map<number, { id: number }>;
  set: Set<number>;
  at: Date;
  bytes?: Uint8Array;
}

const create = (count: number): State => ({ count, list: [], map: new Map(), set: new Set(), at: new Date(0) });
const CHANGES = {
  count: (state: State, id: number) => Object.assign(state, { count: id }),
  list: (state: State, id: number, item: { id: number }) => state.list.push(Object.assign(item, { id })),
  map: (state: State, id: number, item: { id: number }) => state.map.set(id % 3, Object.assign(item, { id })),
  set: (state: State, id: number) => state.set.add(id),
  at: (state: State, id: number) => state.at.setTime(id),
  bytes: (state: State, id: number) => state.bytes?.fill(id) ?? Object.assign(state, { bytes: Buffer.of(id) }),
};
const SAVES = ['save', 'saveSpread', 'saveConstant', 'saveUnsendable', 'clear'] as const;
const changes = fc.constantFrom(...(Object.keys(CHANGES) as (keyof typeof CHANGES)[]));
const actions = fc.tuple(fc.oneof(changes, fc.constantFrom(...SAVES, 'interfere' as const)), fc.nat(200));
const ACTIONS_MAX = 5;
const steps = fc.record({
  key: fc.constantFrom('ann', 'bob'),
  kind: fc.constantFrom('call', 'call', 'call', 'update', 'readOnly', 'stream', 'reload'),
  actions: fc.array(actions, { maxLength: ACTIONS_MAX }),
  fails: fc.boolean(),
});
type Step = typeof steps extends fc.Arbitrary<infer Value> ? Value : never;

/** What one actor must hold. */
class Model {
  stored = create(0);
  memory = create(0);

  /** Returns the state that the handler ends with. */
  run({ actions, fails }: Step): State {
    let draft = structuredClone(this.memory);
    let isUnsaved = false;
    for (const [action, id] of actions) {
      if (action === 'interfere') continue;
      if (action === 'saveUnsendable') isUnsaved = true;
      else if (action in CHANGES) CHANGES[action as keyof typeof CHANGES](draft, id, { id });
      else {
        if (action === 'saveConstant' || action === 'clear') draft = create(action === 'clear' ? 0 : -1);
        this.stored = structuredClone(draft);
        this.memory = structuredClone(draft);
        isUnsaved = false;
      }
    }
    if (!fails && !isUnsaved) this.memory = structuredClone(draft);
    return draft;
  }
}

/** Tries to change every object that a value reaches. */
function spoil(value: unknown): void {
  if (typeof value !== 'object' || value === null) return;
  try {
    if (value instanceof Uint8Array) return void value.fill(255);
    for (const item of value instanceof Map ? value.values() : Object.values(value)) spoil(item);
    if (value instanceof Date) value.setTime(-1);
    else if (value instanceof Map) value.set(-1, -1);
    else if (value instanceof Set) value.add(-1);
    else if (Array.isArray(value)) value.push(-1);
    else Object.assign(value, { isSpoiled: true });
  } catch (error) {
    expect(error).to.be.instanceOf(TypeError);
  }
}

describe('the state of an actor, under generated calls', () => {
  const INITIAL = create(0);
  /** All calls share these. Each action of a call has its own, because saving one again after its copy has changed is rejected. */
  const CONSTANTS = Array.from({ length: ACTIONS_MAX }, () => create(-1));
  const failure = (): RpcError => new RpcError('ABORTED', 'as planned');
  let cluster: ScriptedCluster<State>;
  /** What ended calls and streams still refer to. */
  let leftovers: { readonly objects: unknown[]; readonly actors: Actor<State>[] };

  async function interfere(): Promise<void> {
    for (const object of leftovers.objects) spoil(object);
    for (const actor of leftovers.actors) {
      spoil(actor.state);
      const outcomes = await Promise.allSettled([actor.save(create(-2)), actor.clear()]);
      expect(outcomes.map(({ status }) => status)).to.deep.equal(['rejected', 'rejected']);
    }
  }

  async function handle(actor: Actor<State>, { actions, fails }: Step, used: unknown[]): Promise<State> {
    for (const [index, [action, id]] of actions.entries()) {
      const item = { id };
      used.push(item, actor.state);
      if (action === 'interfere') await interfere();
      else if (action === 'save') await actor.save(actor.state);
      else if (action === 'saveSpread') await actor.save({ ...actor.state, list: [...actor.state.list] });
      else if (action === 'saveConstant') await actor.save(CONSTANTS[index]!);
      else if (action === 'saveUnsendable') await actor.save({ ...actor.state, count: spoil as never }).catch(Boolean);
      else if (action === 'clear') await actor.clear();
      else CHANGES[action](actor.state, id, item);
    }
    if (fails) throw failure();
    return actor.state;
  }

  /** Runs a step on the actor and on the model. */
  async function perform(key: string, step: Step, model: Model): Promise<void> {
    const used: unknown[] = [];
    const actors: Actor<State>[] = [];
    const read = (state: State): void => {
      used.push(state);
      spoil(state);
      if (step.fails) throw failure();
    };
    const edits = step.actions.filter(([action]) => action in CHANGES);
    let outcome: Promise<unknown>;
    if (step.kind === 'call') {
      const expected = model.run(step);
      const reply = cluster.call(key, (actor) => actors.push(actor) && handle(actor, step, used));
      outcome = reply.then((state) => expect(state).to.deep.equal(expected));
    } else if (step.kind === 'update') {
      model.run({ ...step, actions: step.fails ? edits : [...edits, ['save', 0]] });
      outcome = cluster.read(key, async function* (actor) {
        const change = (state: State) => handle({ state } as Actor<State>, { ...step, actions: edits }, used);
        yield used.push(await actor.update(change));
      });
    } else if (step.kind === 'readOnly') {
      const input = cluster.input((actor) => actors.push(actor) && read(actor.state));
      outcome = Scripted.at(cluster.operator, key).peek(input);
    } else {
      outcome = cluster.read(key, async function* (actor) {
        for await (const state of actor.changes()) return yield read(state);
        return undefined;
      });
    }
    if (step.fails) expect((await cluster.failure(outcome)).message).to.equal('as planned');
    else await cluster.run(outcome);
    leftovers.objects.push(...used);
    leftovers.actors.push(...actors);
  }

  it('is changed only by its own saves and successful calls', async () => {
    const options = { state: () => INITIAL, idleMs: 1_000, readOnly: ['get', 'peek'] } as const;
    cluster = await new ScriptedCluster<State>('isolation').start(1, options);
    let runs = 0;
    const property = fc.property(fc.array(steps, { minLength: 4, maxLength: 10 }), async (program) => {
      runs += 1;
      leftovers = { objects: [], actors: [] };
      const models = { ann: new Model(), bob: new Model() };
      for (const step of program) {
        if (step.kind === 'reload') {
          await cluster.pass(2_000);
          for (const model of Object.values(models)) model.memory = model.stored;
        } else await perform(`${step.key}${runs}`, step, models[step.key]);
        await interfere();
        for (const [key, { memory }] of Object.entries(models))
          expect(await cluster.stateOf(`${key}${runs}`)).to.deep.equal(memory);
      }
      expect([INITIAL, ...CONSTANTS]).to.deep.equal([create(0), ...CONSTANTS.map(() => create(-1))]);
    });
    await fc.assert(property, { numRuns: 80 });
  });
});
