import { LIMITS, type Random } from '../../../base/index.js';
import { HELD_TOKEN_BYTES } from '../../wire/frame.js';
import { FETCH_FEATURE } from '../../wire/hello.js';
import type { CallHost } from '../host.js';
import type { HeldReply } from './held-reply.js';

/** The long replies that a server keeps until their callers have fetched them over the bulk connection. */
export class HeldReplies {
  private readonly random: Random;
  /** The replies that nobody has asked for yet. */
  private readonly byToken = new Map<string, HeldReply>();

  constructor(random: Random) {
    this.random = random;
  }

  /** Whether the client of a connection can fetch replies, and this node will be there for it. */
  isWanted({ server, hello }: CallHost): boolean {
    return !server.draining && server.bulkPort() !== undefined && hello?.features.includes(FETCH_FEATURE) === true;
  }

  /** Takes the memory for a reply. Returns false when there is none, so that the reply has to be sent at once. */
  reserve(host: CallHost, bytes: number): boolean {
    const { server, peerCalls } = host;
    if (host.heldBytes + bytes > LIMITS.heldRepliesBytesMax) return false;
    if (server.requestMemory?.take(peerCalls.fingerprint, bytes, true) === false) return false;
    host.heldBytes += bytes;
    return true;
  }

  free(host: CallHost, bytes: number): void {
    host.heldBytes -= bytes;
    host.server.requestMemory?.give(host.peerCalls.fingerprint, bytes);
  }

  newToken(): Buffer {
    return Buffer.from(this.random.bytes(HELD_TOKEN_BYTES));
  }

  add(reply: HeldReply): void {
    this.byToken.set(reply.token.toString('latin1'), reply);
  }

  remove(reply: HeldReply): void {
    this.byToken.delete(reply.token.toString('latin1'));
  }

  /** Returns the reply with this token, but only once, and only to the certificate that has made the call. */
  claim(token: Buffer, fingerprint: string): HeldReply | undefined {
    const reply = this.byToken.get(token.toString('latin1'));
    if (reply?.fingerprint !== fingerprint) return undefined;
    this.remove(reply);
    return reply;
  }

  /**
   * Makes room for a request of `bytes`: sends the oldest replies that nobody has asked for on the connections of their calls, until
   * `take` succeeds. A client that does not read them there either risks its connection. Replies that are being fetched stay, or a
   * peer could disturb the transfers of others by asking for too much. Returns false when as many bytes as the request has did not help.
   */
  giveWay(bytes: number, take: () => boolean): boolean {
    let freedBytes = 0;
    for (const reply of this.byToken.values()) {
      freedBytes += reply.sizeBytes;
      reply.sendHere();
      if (take()) return true;
      if (freedBytes >= bytes) break;
    }
    return false;
  }

  /** Sends the replies that nobody has asked for on the connections of their calls. */
  sendUnclaimed(): void {
    for (const reply of [...this.byToken.values()]) reply.sendHere();
  }
}
