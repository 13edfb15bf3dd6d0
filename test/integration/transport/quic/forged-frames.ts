import { createCipheriv, createHmac } from 'node:crypto';
import { readFileSync } from 'node:fs';

/**
 * Builds packets with frames that quiche would never send, on a client's own connection, as a peer with a certificate
 * and a custom QUIC implementation could (RFC 9001, section 5). The keys come from the client's key log.
 */
export class FrameForger {
  private readonly key: Buffer;
  private readonly iv: Buffer;
  private readonly headerKey: Buffer;
  private readonly destinationId: Uint8Array;
  private packetNumber = 100_000;

  /** @param keyLogFile written by the client with `Config.logKeys` and `Connection.setKeylog` */
  constructor(keyLogFile: string, destinationId: Uint8Array) {
    const line = readFileSync(keyLogFile, 'utf8').match(/^CLIENT_TRAFFIC_SECRET_0 \S+ (\S+)$/m);
    if (line?.[1] === undefined) throw new Error('the key log has no traffic secret');
    const secret = Buffer.from(line[1], 'hex');
    this.key = expand(secret, 'quic key', 16);
    this.iv = expand(secret, 'quic iv', 12);
    this.headerKey = expand(secret, 'quic hp', 16);
    this.destinationId = destinationId;
  }

  /** A datagram with one packet of these frames. */
  packet(frames: Uint8Array): Buffer {
    this.packetNumber += 1;
    const header = Buffer.concat([Buffer.of(0x43), this.destinationId, Buffer.alloc(4)]);
    header.writeUInt32BE(this.packetNumber, header.length - 4);
    const nonce = Buffer.from(this.iv);
    nonce.writeUInt32BE((nonce.readUInt32BE(8) ^ this.packetNumber) >>> 0, 8);
    const cipher = createCipheriv('aes-128-gcm', this.key, nonce).setAAD(header);
    const sealed = Buffer.concat([cipher.update(frames), cipher.final(), cipher.getAuthTag()]);
    // The packet number has four bytes, so the sample begins immediately after it.
    const mask = createCipheriv('aes-128-ecb', this.headerKey, null).update(sealed.subarray(0, 16));
    header[0] = (header[0] as number) ^ ((mask[0] as number) & 0x1f);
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

/** PATH_CHALLENGE (RFC 9000, section 19.17). */
export function pathChallenge(number: number): Buffer {
  const frame = Buffer.alloc(9);
  frame.writeUInt8(0x1a, 0);
  frame.writeUInt32BE(number, 1);
  return frame;
}
