import type { Settle } from '../../base/index.js';
import { NodeService } from '../../node/index.js';
import { methodRef, type NodeChannel } from '../../rpc/index.js';

/** Pings a worker on the control lane. */
export function sendPing(channel: NodeChannel, timeoutMs: number, settle: Settle): void {
  channel.begin(PING, {}, { timeoutMs, priority: 'control' }, settle);
}

const PING = methodRef(NodeService, 'ping');
