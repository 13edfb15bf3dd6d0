/** What the pools of the `runners` suite run. */
import { defineService, implement, unary } from '../../src/rpc/index.js';

export const Task = defineService('task', { echo: unary() });
export const task = implement(Task, { echo });

export function echo(input: unknown): unknown {
  return input;
}
