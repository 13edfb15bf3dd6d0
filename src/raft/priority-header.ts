import type { CommandPriority } from './replicated-group.js';

/** The priority of a user's write. `urgent` is reserved for the cluster itself. */
export type WritePriority = Exclude<CommandPriority, 'urgent'>;

/**
 * The options of a call that carries a write. The priority is a header. A high-priority
 * write uses the control lane, so earlier traffic does not delay it in transit.
 */
export function callOptionsFor(priority: WritePriority): {
  readonly priority?: 'control';
  readonly headers?: Readonly<Record<string, string>>;
} {
  if (priority === 'normal') return {};
  return { ...(priority === 'high' ? { priority: 'control' } : {}), headers: { [PRIORITY_HEADER]: priority } };
}

/** The priority that the headers of a call name. */
export function priorityFromHeaders(headers: Readonly<Record<string, string>>): WritePriority {
  const asked = headers[PRIORITY_HEADER];
  return asked === 'high' || asked === 'low' ? asked : 'normal';
}

const PRIORITY_HEADER = 'flotilla-priority';
