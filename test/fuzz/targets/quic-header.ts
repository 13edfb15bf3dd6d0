import { ok } from 'node:assert';
import { RetryTokens } from '../../../src/transport/quic/socket/acceptor.js';
import { firstPacketBytes, parseLongHeader, QUIC_VERSION_1 } from '../../../src/transport/quic/socket/long-header.js';

const tokens = new RetryTokens(Buffer.alloc(32));
const ids = { client: Buffer.from('client'), server: Buffer.from('server') };

export function seeds(): Uint8Array[] {
  const token = tokens.mint('127.0.0.1', 1, ids.client, ids.server, 0);
  return [initial(Buffer.alloc(0)), initial(token), Buffer.of(0xff, 0, 0, 0, 0, 1, 1, 1, 2, 0, 0, 0, 1)];
}

/** An Initial packet with an empty payload (RFC 9000, section 17.2.2). */
function initial(token: Uint8Array): Buffer {
  const head = Buffer.of(0xc0, 0, 0, 0, QUIC_VERSION_1, 6, ...ids.server, 6, ...ids.client);
  return Buffer.concat([head, Buffer.of(0x40, token.length), token, Buffer.of(20), Buffer.alloc(20)]);
}

export function fuzz(data: Buffer): void {
  const packetBytes = firstPacketBytes(data);
  ok(packetBytes <= data.length && (packetBytes > 0 || data.length === 0));
  const header = parseLongHeader(data);
  if (header === undefined) return;
  ok(header.version !== QUIC_VERSION_1 || (header.dcid.length <= 20 && header.scid.length <= 20));
  ok(header.dcid.length + header.scid.length + header.token.length + 7 <= data.length);
  const original = tokens.open(header.token, '127.0.0.1', 1, header.dcid, 0);
  ok(original === undefined || original.equals(ids.client), 'a token that this node has not made is valid');
}
