import { FLAG, FRAME } from '../../../src/rpc/wire/frame.js';
import { decodeMessage } from '../../../src/rpc/wire/message.js';
import { RecordingConnection, write } from '../../../src/testing/index.js';
import { frame, framesOf, message } from './raw-peer.js';
import type { World } from './world.js';

/** Records the messages of a client, and answers its hello only when the test calls `greet`. */
export class LateServer extends RecordingConnection {
  constructor(world: World) {
    super();
    world.serverEndpoint.listen(() => this);
  }

  greet(features: readonly string[], fields: object = {}): void {
    const ack = {
      version: 1,
      features,
      id: 'w1',
      role: 'worker',
      messageBytesMax: 4_000_000,
      windowBytes: 4_000_000,
      methods: [],
    };
    const control = this.streams.find(({ stream }) => stream?.id === 0);
    write(control?.stream, frame(FRAME.HELLO_ACK, 0, 0, message({ ...ack, ...fields })));
  }

  messages(): unknown[] {
    return this.payloads().map((payload) => decodeMessage(payload, 0, payload.length));
  }

  payloads(): Buffer[] {
    const frames = this.streams.flatMap(({ data }) => framesOf(data.subarray(2)));
    return frames
      .filter(({ type }) => type === FRAME.REQUEST || type === FRAME.MESSAGE)
      .map(({ type, flags, body }) => {
        if (type === FRAME.MESSAGE) return body;
        const nameAt = (flags & FLAG.TIMESTAMP) === 0 ? 4 : 12;
        return body.subarray(nameAt + 1 + body.readUInt8(nameAt));
      });
  }
}
