/** All wire formats between nodes, with examples from the current encoders and results from the current decoders. */

import { decodeDatagram } from '../../src/gossip/core/codec/datagram-codec.js';
import {
  decodeExchangePush,
  decodeExchangeReply,
  decodeExchangeRequest,
} from '../../src/gossip/core/codec/exchange-codec.js';
import { decodeRequest } from '../../src/metadata/protocol/command-decoder.js';
import { decodeReply } from '../../src/metadata/protocol/reply-codec.js';
import { decodeWatchDeliveries } from '../../src/metadata/protocol/shared-watch-codec.js';
import { decodeWatchRequests } from '../../src/metadata/protocol/shared-watch-server-codec.js';
import { decodeWatchMessage } from '../../src/metadata/protocol/watch-codec.js';
import { toPlain } from '../../src/observability/index.js';
import { decodeConfig } from '../../src/raft/core/membership/config-codec.js';
import { readMessages } from '../../src/raft/network/decode-messages.js';
import { decodeHello } from '../../src/raft/network/link-frames.js';
import { decodeProposal } from '../../src/raft/network/proposal-codec.js';
import { decodeProgress, decodeTransfer } from '../../src/raft/network/snapshots/frames.js';
import { decodePacked } from '../../src/rpc/messages/packed-decoder.js';
import { parseHello, parseHelloAck } from '../../src/rpc/wire/hello.js';
import { decodeMessage } from '../../src/rpc/wire/message.js';
import * as gossipDatagram from '../fuzz/targets/gossip-datagram.js';
import * as gossipExchange from '../fuzz/targets/gossip-exchange.js';
import * as metadataCommand from '../fuzz/targets/metadata-command.js';
import * as metadataReply from '../fuzz/targets/metadata-reply.js';
import * as metadataWatches from '../fuzz/targets/metadata-watches.js';
import * as raftConfig from '../fuzz/targets/raft-config.js';
import * as raftHello from '../fuzz/targets/raft-hello.js';
import * as raftMessages from '../fuzz/targets/raft-messages.js';
import * as raftTransfer from '../fuzz/targets/raft-transfer.js';
import * as rpcFrames from '../fuzz/targets/rpc-frames.js';
import * as rpcHello from '../fuzz/targets/rpc-hello.js';
import * as rpcMessage from '../fuzz/targets/rpc-message.js';
import * as rpcPacked from '../fuzz/targets/rpc-packed.js';

interface WireFormat {
  readonly examples: () => Iterable<Uint8Array>;
  /** The receiver knows which of these messages to expect. */
  readonly decoders: readonly ((bytes: Buffer) => unknown)[];
}

const message = (bytes: Buffer): unknown => decodeMessage(bytes, 0, bytes.length);

const FORMATS: Readonly<Record<string, WireFormat>> = {
  'gossip-datagram': { examples: gossipDatagram.seeds, decoders: [decodeDatagram] },
  'gossip-exchange': {
    examples: gossipExchange.seeds,
    decoders: [decodeExchangeRequest, decodeExchangeReply, decodeExchangePush],
  },
  'metadata-command': { examples: metadataCommand.seeds, decoders: [decodeRequest] },
  'metadata-reply': { examples: metadataReply.seeds, decoders: [decodeReply, decodeWatchMessage] },
  'metadata-watches': { examples: metadataWatches.seeds, decoders: [decodeWatchRequests, decodeWatchDeliveries] },
  'raft-config': { examples: raftConfig.seeds, decoders: [decodeConfig] },
  'raft-hello': { examples: raftHello.seeds, decoders: [decodeHello] },
  'raft-messages': { examples: raftMessages.seeds, decoders: [readMessages] },
  'raft-transfer': { examples: raftTransfer.seeds, decoders: [decodeTransfer, decodeProgress, decodeProposal] },
  'rpc-frames': { examples: rpcFrames.seeds, decoders: [(bytes) => rpcFrames.read([bytes])] },
  'rpc-hello': {
    examples: rpcHello.seeds,
    decoders: [(bytes) => parseHello(message(bytes)), (bytes) => parseHelloAck(message(bytes))],
  },
  'rpc-message': { examples: rpcMessage.seeds, decoders: [message] },
  'rpc-packed': { examples: rpcPacked.seeds, decoders: [(bytes) => decodePacked(bytes, 0, bytes.length)] },
};

/** A message encoded by a release, and the values that this release decoded from it. */
export interface WireCapture {
  readonly format: string;
  readonly hex: string;
  readonly read: readonly unknown[];
}

export function captureWire(): WireCapture[] {
  return Object.entries(FORMATS).flatMap(([format, { examples }]) =>
    [...examples()].map((bytes) => {
      const hex = Buffer.from(bytes).toString('hex');
      return { format, hex, read: readWire(format, hex) };
    }),
  );
}

/** The result of each decoder of the format, or `null` if the bytes are a different message. */
export function readWire(format: string, hex: string): unknown[] {
  const decoders = FORMATS[format]?.decoders ?? [];
  return decoders.map((decode) => {
    try {
      const found = decode(Buffer.from(hex, 'hex'));
      if (found === undefined || typeof found === 'string') return null;
      // Captures never change, so they keep their own name for this field of a gossip entry.
      return JSON.parse(JSON.stringify(toPlain(found)).replaceAll('"lastAlive":', '"facts":'));
    } catch {
      return null;
    }
  });
}
