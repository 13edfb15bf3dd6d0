/** The sequential specification of an object. */
export interface SequentialModel<State, Input, Output> {
  readonly initial: State;
  /**
   * Returns the state after `input`, or `undefined` when the object cannot have returned `output` in `state`. An
   * `output` of `undefined` means that the result is unknown, so any result is possible.
   */
  step(state: State, input: Input, output: Output | undefined): { readonly state: State } | undefined;
  /** Returns a string that is equal for equal states, and different for different ones. */
  keyOf(state: State): string;
}

/** One call as its client observed it. All times must come from the same clock, in any unit. */
export interface Operation<Input, Output> {
  readonly client: string | number;
  readonly input: Input;
  /**
   * `undefined` means that the outcome is unknown: the operation may take effect at any time after its call, or never.
   */
  readonly output: Output | undefined;
  readonly invokedAt: number;
  /** Ignored when the outcome is unknown. */
  readonly returnedAt: number;
}

/**
 * - `linearizable`: the operations have a valid order, which the model allows and which agrees with their times.
 * - `violated`: they have none. `linearized` is the longest valid order of some of the operations that was found, and
 *   `stuck` are the operations that would have to come next, but cannot.
 * - `undecided`: the search took more than `stepsMax` steps.
 */
export type LinearizabilityResult<Input, Output> =
  | { readonly verdict: 'linearizable'; readonly steps: number }
  | {
      readonly verdict: 'violated';
      readonly steps: number;
      readonly linearized: readonly Operation<Input, Output>[];
      readonly stuck: readonly Operation<Input, Output>[];
    }
  | { readonly verdict: 'undecided'; readonly steps: number };

export interface LinearizabilityOptions {
  /**
   * Number of steps after which the result is `undecided`. The default of 1,000,000 takes about a second and at most a
   * few hundred megabytes. The problem is NP-complete. Many concurrent operations make the search long, especially
   * those with an unknown outcome.
   */
  readonly stepsMax?: number;
}

/**
 * Checks whether a history is linearizable (Herlihy and Wing, 1990). It uses the algorithm of Wing and Gong ("Testing
 * and verifying concurrent objects", 1993) with the cache of Lowe ("Testing for linearizability", 2017), as in
 * Porcupine.
 *
 * An operation that begins at the same time as another one ends counts as concurrent with it. Check independent
 * objects, such as the keys of a store, separately: this is much faster, and the whole history is linearizable if each
 * part is.
 */
export function checkLinearizable<State, Input, Output>(
  operations: readonly Operation<Input, Output>[],
  model: SequentialModel<State, Input, Output>,
  options: LinearizabilityOptions = {},
): LinearizabilityResult<Input, Output> {
  return new LinearizationSearch(operations, model).run(options.stepsMax ?? STEPS_MAX_DEFAULT);
}

/**
 * An event in a list ordered by time: the call of an operation, or its return. Linearized operations leave the list.
 */
interface HistoryEvent<Input, Output> {
  readonly operation: Operation<Input, Output>;
  readonly number: number;
  readonly isCall: boolean;
  /** For a call, the event of its return; `undefined` for a return, and when the outcome is unknown. */
  end: HistoryEvent<Input, Output> | undefined;
  before: HistoryEvent<Input, Output> | undefined;
  after: HistoryEvent<Input, Output> | undefined;
}

class LinearizationSearch<State, Input, Output> {
  private readonly model: SequentialModel<State, Input, Output>;
  private readonly head: HistoryEvent<Input, Output>;
  /** Number of operations with a known outcome that are not linearized yet. */
  private open = 0;
  /** The operations that are linearized so far, each with the state before it. */
  private readonly order: { readonly call: HistoryEvent<Input, Output>; readonly before: State }[] = [];
  private longest: readonly Operation<Input, Output>[] = [];
  private stuck: readonly Operation<Input, Output>[] = [];
  /** One bit for each operation, which is set while the operation is in the order. */
  private readonly done: Uint16Array;
  /**
   * Combinations of linearized operations and resulting state that were tried already. Another order of the same
   * operations with the same state need not be searched again.
   */
  private readonly seen = new Set<string>();
  /** Maps each state's key, which can be long, to a number. */
  private readonly states = new Map<string, number>();

  constructor(operations: readonly Operation<Input, Output>[], model: SequentialModel<State, Input, Output>) {
    this.model = model;
    this.done = new Uint16Array((operations.length >>> 4) + 1);
    this.head = this.listOf(operations);
  }

  run(stepsMax: number): LinearizabilityResult<Input, Output> {
    let state = this.model.initial;
    let event = this.head.after;
    let steps = 0;
    // The operations that remain in the end have unknown outcomes: they may take effect last, or never.
    while (this.open > 0 && event !== undefined) {
      if (event.isCall) {
        steps += 1;
        if (steps > stepsMax) return { verdict: 'undecided', steps };
        const next = this.model.step(state, event.operation.input, event.operation.output);
        if (next !== undefined && this.markNew(event.number, next.state)) {
          this.order.push({ call: event, before: state });
          state = next.state;
          this.unlinkCall(event);
          event = this.head.after;
        } else event = event.after;
        continue;
      }
      // An operation that is not linearized returns here, and none can be linearized next, so backtrack.
      this.noteStuck();
      const last = this.order.pop();
      if (last === undefined) return { verdict: 'violated', steps, linearized: this.longest, stuck: this.stuck };
      state = last.before;
      this.relinkCall(last.call);
      event = last.call.after;
    }
    return { verdict: 'linearizable', steps };
  }

  private listOf(operations: readonly Operation<Input, Output>[]): HistoryEvent<Input, Output> {
    const events: { readonly at: number; readonly event: HistoryEvent<Input, Output> }[] = [];
    for (const [number, operation] of operations.entries()) {
      const call = newEvent(operation, number, true);
      events.push({ at: operation.invokedAt, event: call });
      if (operation.output === undefined) continue;
      this.open += 1;
      call.end = newEvent(operation, number, false);
      events.push({ at: operation.returnedAt, event: call.end });
    }
    events.sort((a, b) => a.at - b.at || Number(b.event.isCall) - Number(a.event.isCall));
    const head = newEvent<Input, Output>(undefined as never, -1, true);
    let last = head;
    for (const { event } of events) {
      last.after = event;
      event.before = last;
      last = event;
    }
    return head;
  }

  /**
   * Sets the operation's bit in `done`, unless the resulting combination was tried already. Returns whether it is new.
   */
  private markNew(number: number, state: State): boolean {
    const word = number >>> 4;
    const bit = 1 << (number & 15);
    this.done[word] = (this.done[word] as number) | bit;
    const combination = `${this.numberOf(state)}:${String.fromCharCode(...this.done)}`;
    if (!this.seen.has(combination)) {
      this.seen.add(combination);
      return true;
    }
    this.done[word] = (this.done[word] as number) & ~bit;
    return false;
  }

  private numberOf(state: State): number {
    const key = this.model.keyOf(state);
    return this.states.getOrInsert(key, this.states.size);
  }

  private unlinkCall(call: HistoryEvent<Input, Output>): void {
    unlink(call);
    if (call.end === undefined) return;
    unlink(call.end);
    this.open -= 1;
  }

  /** Must undo `unlinkCall` in reverse order, so that the neighbours are the same as before. */
  private relinkCall(call: HistoryEvent<Input, Output>): void {
    const word = call.number >>> 4;
    this.done[word] = (this.done[word] as number) & ~(1 << (call.number & 15));
    if (call.end !== undefined) {
      relink(call.end);
      this.open += 1;
    }
    relink(call);
  }

  private noteStuck(): void {
    if (this.order.length < this.longest.length) return;
    this.longest = this.order.map(({ call }) => call.operation);
    const stuck: Operation<Input, Output>[] = [];
    for (let event = this.head.after; event?.isCall === true; event = event.after) stuck.push(event.operation);
    this.stuck = stuck;
  }
}

function newEvent<Input, Output>(
  operation: Operation<Input, Output>,
  number: number,
  isCall: boolean,
): HistoryEvent<Input, Output> {
  return { operation, number, isCall, end: undefined, before: undefined, after: undefined };
}

function unlink<Input, Output>(event: HistoryEvent<Input, Output>): void {
  if (event.before !== undefined) event.before.after = event.after;
  if (event.after !== undefined) event.after.before = event.before;
}

function relink<Input, Output>(event: HistoryEvent<Input, Output>): void {
  if (event.before !== undefined) event.before.after = event;
  if (event.after !== undefined) event.after.before = event;
}

const STEPS_MAX_DEFAULT = 1_000_000;
