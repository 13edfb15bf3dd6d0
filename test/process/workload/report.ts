import type { Progress } from './call-side.js';
import { type Flow, KiB, MiB, pauses, sizeBytes } from './plan.js';
import type { PlannedCall } from './planned-call.js';

/** Groups calls by their kind and fault, and shows how far the first few of each group have come. */
export function describeCalls(calls: readonly PlannedCall[]): string[] {
  const groups = new Map<string, PlannedCall[]>();
  for (const call of calls) {
    const rejection = call.rejections.at(-1);
    const problem = call.fault ?? (rejection === undefined ? 'stuck' : `stuck after OVERLOADED: ${rejection}`);
    const title = `${call.plan.kind}: ${problem}`;
    groups.set(title, [...(groups.get(title) ?? []), call]);
  }
  return [...groups].flatMap(([title, group]) => [
    `${group.length} x ${title}`,
    ...group.slice(0, 3).map(describeCall),
  ]);
}

/** The mean payload that Flotilla has taken from the producer of a paused stream, and not delivered. Covers both sides. */
export function describeBuffers(paused: readonly PlannedCall[]): string {
  let bytes = 0;
  for (const { plan, caller, handler } of paused) {
    bytes += (caller.sent - (handler?.received ?? 0)) * plan.request.messageBytes;
    bytes += ((handler?.sent ?? 0) - caller.received) * plan.reply.messageBytes;
  }
  return `${paused.length} paused streams buffer ${formatBytes(bytes / paused.length)} each`;
}

function formatBytes(bytes: number): string {
  if (bytes < KiB) return `${Math.round(bytes)} B`;
  return bytes < MiB ? `${Math.round(bytes / KiB)} KiB` : `${(bytes / MiB).toFixed(1)} MiB`;
}

function describeCall({ plan, caller, handler, isCancelled }: PlannedCall): string {
  const states = `caller ${isCancelled ? 'cancelled and ' : ''}${caller.state}, handler ${handler?.state ?? 'not started'}`;
  return `  ${plan.id}: ${states}; request ${describeFlow(plan.request, caller, handler)}; reply ${describeFlow(plan.reply, handler, caller)}`;
}

function describeFlow(flow: Flow, producer: Progress | undefined, reader: Progress | undefined): string {
  if (flow.source !== undefined) {
    return `${formatBytes(sizeBytes(flow))} from ${flow.source} (${reader?.received ?? 0} messages read)`;
  }
  const pace = `${flow.readDelayMs === undefined ? '' : ', slow'}${pauses(flow) ? `, pause after ${flow.pauseAfter}` : ''}`;
  return `${flow.messages} x ${formatBytes(flow.messageBytes)} (${producer?.sent ?? 0} sent, ${reader?.received ?? 0} read${pace})`;
}
