import type { PeerNetwork } from '../../../src/raft/index.js';
import { payloadOf } from '../raft/sim-checks.js';
import type { DirectorMachine } from './director-machine.js';
import { settledSinceMs } from './majority.js';

/** What a leader has sent to one follower in one term of one group. */
interface Sent {
  readonly follower: string;
  readonly lastIndex: number;
  readonly atMs: number;
  /** Whether a fault has broken their connection since the leader last went back to an earlier entry. */
  mayGoBack: boolean;
}

/**
 * Checks that a director sends no entry twice to one follower in one term. It may go back once after a fault has broken their
 * connection, and at any time while the follower itself has a fault, such as a full disk.
 */
export function watchAppends(sender: DirectorMachine, network: PeerNetwork): void {
  const { world } = sender;
  const { send, onLost, counters } = network;
  const sent = new Map<string, Sent>();
  let { linksOpened } = counters;
  const machineOf = (node: string) => world.directors.find(({ id }) => id === node);
  const excuseAfterFault = (each: Sent): void => {
    const follower = machineOf(each.follower);
    const sinceMs = follower === undefined ? world.nowMs : settledSinceMs(world, [sender, follower]);
    if (sinceMs > world.nowMs - DETECTED_MS) each.mayGoBack = true;
  };
  network.onLost = (peer) => {
    for (const each of sent.values()) if (each.follower === peer.node) excuseAfterFault(each);
    onLost.call(network, peer);
  };
  network.send = (to, group, from, message) => {
    // A follower that detects the loss first replaces the link, and the leader is never notified.
    if (counters.linksOpened > linksOpened) sent.forEach(excuseAfterFault);
    linksOpened = counters.linksOpened;
    const entries = payloadOf(message);
    const [first] = entries;
    if (first !== undefined) {
      const key = `${group} ${message.to} ${message.term}`;
      const { lastIndex, atMs, mayGoBack } = sent.get(key) ?? { lastIndex: 0, atMs: 0, mayGoBack: false };
      const goesBack = first.index <= lastIndex;
      if (goesBack && !mayGoBack && (machineOf(to)?.healthySinceMs ?? world.nowMs) < atMs) {
        const what = `entry ${first.index} of group ${group}`;
        world.checks.fail(`${sender.id} sends ${what} to ${to} twice on one connection in term ${message.term}`);
      }
      const { index } = entries.at(-1) ?? first;
      sent.set(key, { follower: to, lastIndex: index, atMs: world.nowMs, mayGoBack: mayGoBack && !goesBack });
    }
    send.call(network, to, group, from, message);
  };
}

/** The time after a fault in which a director finds out that it has lost a connection, and makes a new one. */
const DETECTED_MS = 10_000;
