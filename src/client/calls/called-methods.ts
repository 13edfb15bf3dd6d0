import { type AnyMethod, isLimited, type MethodCalls, type MethodRef } from '../../rpc/index.js';
import type { CallEnvironment } from './environment.js';
import type { Placement } from './placement.js';
import { balanced } from './placements/balanced.js';
import { QUEUED } from './placements/queued/queued.js';
import { sharded } from './placements/sharded.js';

/** What a client keeps for each method that it has called. */
export interface CalledMethod {
  definition: AnyMethod;
  placement: Placement;
  /** Statistics of unary calls, once one has ended. */
  calls: MethodCalls | undefined;
}

/** The methods that a client has called, by name. */
export class CalledMethods {
  readonly byName = new Map<string, CalledMethod>();
  private readonly env: CallEnvironment;

  constructor(env: CallEnvironment) {
    this.env = env;
  }

  /** Chooses the placement at the first call, and again only if the name is called with another definition. */
  get({ name, definition }: MethodRef): CalledMethod {
    let called = this.byName.get(name);
    if (called === undefined) {
      called = { definition, placement: placementOf(this.env, definition), calls: undefined };
      this.byName.set(name, called);
    } else if (called.definition !== definition) {
      called.definition = definition;
      called.placement = placementOf(this.env, definition);
    }
    return called;
  }
}

/** Chooses how a client places the calls of a method. */
function placementOf(env: CallEnvironment, definition: AnyMethod): Placement {
  const { shardOf } = definition;
  if (shardOf !== undefined) return sharded(env, shardOf);
  return isLimited(definition) ? QUEUED : balanced(env);
}
