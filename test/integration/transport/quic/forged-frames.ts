import { createCipheriv, createHmac } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { LONG_HEADER, type LongHeader, parseLongHeader } from '../../../../src/transport/quic/socket/long-header.js';

/**
 * Builds packets with frames that quiche would never send, on a client's own connection, as a peer with a certificate
 * and a custom QUIC implementation could (RFC 9001, section 5). The keys come from the client's key log.
 */
export class FrameForger {
  private readonly keys: PacketKeys;
  private readonly destinationId: Uint8Array;

  /** @param keyLogFile written by the client with `Config.logKeys` and `Connection.setKeylog` */
  constructor(keyLogFile: string, destinationId: Uint8Array) {
    const line = readFileSync(keyLogFile, 'utf8').match(/^CLIENT_TRAFFIC_SECRET_0 \S+ (\S+)$/m);
    if (line?.[1] === undefined) throw new Error('the key log has no traffic secret');
    this.keys = new PacketKeys(Buffer.from(line[1], 'hex'));
    this.destinationId = destinationId;
  }

  /** A datagram with one packet of these frames. */
  packet(frames: Uint8Array): Buffer {
    return this.keys.seal(Buffer.concat([Buffer.of(0x43), this.destinationId]), frames);
  }
}

/** Builds Initial packets. Their keys follow from the client's first packet, so they need no certificate. */
export class InitialForger {
  private readonly keys: PacketKeys;
  private readonly header: Buffer;

  /** @param first the client's first datagram, or its answer to a Retry */
  constructor(first: Buffer, sender: 'client' | 'server') {
    const { dcid, scid } = parseLongHeader(first) as LongHeader;
    const secret = createHmac('sha256', INITIAL_SALT).update(dcid).digest();
    this.keys = new PacketKeys(expand(secret, `${sender} in`, 32));
    const [to, from] = sender === 'client' ? [dcid, scid] : [scid, dcid];
    this.header = Buffer.of(0xc3, 0, 0, 0, 1, to.length, ...to, from.length, ...from, 0);
  }

  /** A datagram with one packet of these frames. */
  packet(frames: Uint8Array): Buffer {
    const length = Buffer.alloc(4);
    length.writeUInt32BE(0x8000_0000 + 4 + frames.length + 16);
    return this.keys.seal(Buffer.concat([this.header, length]), frames);
  }
}

/** RFC 9001, section 5.2. */
const INITIAL_SALT = Buffer.from('38762cf7f55934b34d179ae6a4c80cadccbb7f0a', 'hex');

class PacketKeys {
  private readonly key: Buffer;
  private readonly iv: Buffer;
  private readonly headerKey: Buffer;
  private packetNumber = 100_000;

  constructor(secret: Buffer) {
    this.key = expand(secret, 'quic key', 16);
    this.iv = expand(secret, 'quic iv', 12);
    this.headerKey = expand(secret, 'quic hp', 16);
  }

  /** @param start the header up to the packet number */
  seal(start: Buffer, frames: Uint8Array): Buffer {
    this.packetNumber += 1;
    const header = Buffer.concat([start, Buffer.alloc(4)]);
    header.writeUInt32BE(this.packetNumber, header.length - 4);
    const nonce = Buffer.from(this.iv);
    nonce.writeUInt32BE((nonce.readUInt32BE(8) ^ this.packetNumber) >>> 0, 8);
    const cipher = createCipheriv('aes-128-gcm', this.key, nonce).setAAD(header);
    const sealed = Buffer.concat([cipher.update(frames), cipher.final(), cipher.getAuthTag()]);
    // The packet number has four bytes, so the sample begins immediately after it.
    const mask = createCipheriv('aes-128-ecb', this.headerKey, null).update(sealed.subarray(0, 16));
    const flags = header[0] as number;
    header[0] = flags ^ ((mask[0] as number) & (flags < LONG_HEADER ? 0x1f : 0x0f));
    for (let i = 0; i < 4; i += 1) {
      const at = header.length - 4 + i;
      header[at] = (header[at] as number) ^ (mask[i + 1] as number);
    }
    return Buffer.concat([header, sealed]);
  }
}

/** HKDF-Expand-Label of TLS 1.3 without a context, for at most 32 bytes (RFC 8446, section 7.1). */
function expand(secret: Buffer, label: string, length: number): Buffer {
  const name = Buffer.from(`tls13 ${label}`);
  const info = Buffer.concat([Buffer.of(0, length, name.length), name, Buffer.of(0, 1)]);
  return createHmac('sha256', secret).update(info).digest().subarray(0, length);
}

/** NEW_CONNECTION_ID (RFC 9000, section 19.15). The id and its token are derived from the number. */
export function newConnectionId(sequence: number, retirePriorTo: number): Buffer {
  const frame = Buffer.alloc(46);
  frame.writeUInt8(0x18, 0);
  frame.writeUInt32BE((0x8000_0000 | sequence) >>> 0, 1);
  frame.writeUInt32BE((0x8000_0000 | retirePriorTo) >>> 0, 5);
  frame.writeUInt8(20, 9);
  frame.writeUInt32BE(sequence, 10);
  frame.writeUInt32BE(sequence, 30);
  return frame;
}

export function newConnectionIds(from: number, count: number): Buffer {
  return Buffer.concat(Array.from({ length: count }, (_, i) => newConnectionId(from + i, 0)));
}

/** CRYPTO (RFC 9000, section 19.6). */
export function cryptoFrame(offset: number, length: number): Buffer {
  const frame = Buffer.alloc(7 + length);
  frame.writeUInt8(0x06, 0);
  frame.writeUInt32BE((0x8000_0000 | offset) >>> 0, 1);
  frame.writeUInt16BE(0x4000 | length, 5);
  return frame;
}

/**
 * A CRYPTO frame behind a gap, so that TLS cannot read it. It has only one byte that its predecessor lacks, which keeps
 * it below the addon's limit on offsets. Both engines store the whole frame for that byte.
 */
export function unreadableCrypto(index: number, length: number): Buffer {
  return cryptoFrame(10_000 + index, length);
}

/** One-byte CRYPTO frames behind a gap, each of which costs quiche far more memory than its 8 bytes. */
export function tinyCryptoFrames(from: number, count: number): Buffer {
  return Buffer.concat(Array.from({ length: count }, (_, i) => unreadableCrypto(from + i, 1)));
}

/** PATH_CHALLENGE (RFC 9000, section 19.17). */
export function pathChallenge(number: number): Buffer {
  const frame = Buffer.alloc(9);
  frame.writeUInt8(0x1a, 0);
  frame.writeUInt32BE(number, 1);
  return frame;
}
