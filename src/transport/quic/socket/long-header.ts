/** The fields of a QUIC long header that an endpoint needs (RFC 8999, section 5.1; RFC 9000, section 17.2). */
export interface LongHeader {
  readonly version: number;
  readonly type: LongHeaderType;
  /** The destination connection id. */
  readonly dcid: Buffer;
  /** The source connection id. */
  readonly scid: Buffer;
  /** The token of an Initial packet; empty for other types. */
  readonly token: Buffer;
}

export type LongHeaderType = 'initial' | 'zeroRtt' | 'handshake' | 'retry' | 'versionNegotiation';

/** The bit of a packet's first byte that marks a long header. */
export const LONG_HEADER = 0x80;
export const QUIC_VERSION_1 = 1;
/** Maximum length of a connection id in version 1. */
const CONNECTION_ID_BYTES_MAX = 20;
/** Header protection samples 16 bytes, starting 4 bytes after the start of the packet number. */
const PACKET_BYTES_MIN = 20;
const EMPTY = Buffer.alloc(0);

/**
 * Parses the header of a datagram's first packet without copying. Returns `undefined` if it is malformed. The ids of an
 * unknown version may exceed 20 bytes; Version Negotiation needs them.
 *
 * The binding's `Header.fromSlice` would cost a native call for each hostile datagram, and throws on invalid input.
 */
export function parseLongHeader(datagram: Buffer): LongHeader | undefined {
  if (datagram.length < 7) return undefined;
  const first = datagram[0] ?? 0;
  if ((first & LONG_HEADER) === 0) return undefined;
  const version = datagram.readUInt32BE(1);
  let at = 5;
  const dcidLength = datagram[at] ?? 0;
  at += 1;
  if (at + dcidLength + 1 > datagram.length) return undefined;
  const dcid = datagram.subarray(at, at + dcidLength);
  at += dcidLength;
  const scidLength = datagram[at] ?? 0;
  at += 1;
  if (at + scidLength > datagram.length) return undefined;
  const scid = datagram.subarray(at, at + scidLength);
  at += scidLength;
  if (version === 0) return { version, type: 'versionNegotiation', dcid, scid, token: EMPTY };
  if (version !== QUIC_VERSION_1) return { version, type: 'initial', dcid, scid, token: EMPTY };
  if ((first & 0x40) === 0) return undefined;
  if (dcidLength > CONNECTION_ID_BYTES_MAX || scidLength > CONNECTION_ID_BYTES_MAX) return undefined;
  const type = TYPES[(first >> 4) & 3] ?? 'initial';
  if (type !== 'initial') return { version, type, dcid, scid, token: EMPTY };
  const token = readToken(datagram, at);
  if (token === undefined || packetEnd(datagram, token.byteOffset - datagram.byteOffset + token.length) < 0)
    return undefined;
  return { version, type, dcid, scid, token };
}

/**
 * The size of a datagram's first packet (RFC 9000, section 12.2). A packet without a valid length field extends to the
 * end of the datagram.
 */
export function firstPacketBytes(datagram: Buffer): number {
  const header = parseLongHeader(datagram);
  if (header?.version !== QUIC_VERSION_1 || header.type === 'retry') return datagram.length;
  const lastField = header.type === 'initial' ? header.token : header.scid;
  const end = packetEnd(datagram, lastField.byteOffset - datagram.byteOffset + lastField.length);
  return end < 0 ? datagram.length : end;
}

/** Whether the bytes are a well-formed 0-RTT packet, with no other packet behind it. */
export function isOneZeroRttPacket(bytes: Buffer): boolean {
  const header = parseLongHeader(bytes);
  if (header?.type !== 'zeroRtt') return false;
  return packetEnd(bytes, header.scid.byteOffset - bytes.byteOffset + header.scid.length) === bytes.length;
}

/**
 * The end of the packet whose length field is at `at`, or -1 if the packet does not fit the datagram. This filters out
 * most random datagrams.
 */
function packetEnd(datagram: Buffer, at: number): number {
  const lengthBytes = 1 << ((datagram[at] ?? 0) >> 6);
  if (lengthBytes > 4 || at + lengthBytes > datagram.length) return -1;
  const length = readInteger(datagram, at, lengthBytes);
  const end = at + lengthBytes + length;
  return length >= PACKET_BYTES_MIN && end <= datagram.length ? end : -1;
}

const TYPES: readonly LongHeaderType[] = ['initial', 'zeroRtt', 'handshake', 'retry'];

/** Reads the value of a variable-length integer (RFC 9000, section 16). */
function readInteger(datagram: Buffer, at: number, lengthBytes: number): number {
  let value = (datagram[at] ?? 0) & 0x3f;
  for (let i = 1; i < lengthBytes; i += 1) value = value * 256 + (datagram[at + i] ?? 0);
  return value;
}

/** Reads a token, which is prefixed with its length as a variable-length integer (RFC 9000, section 16). */
function readToken(datagram: Buffer, at: number): Buffer | undefined {
  const first = datagram[at];
  if (first === undefined) return undefined;
  const lengthBytes = 1 << (first >> 6);
  if (lengthBytes > 4 || at + lengthBytes > datagram.length) return undefined;
  const length = readInteger(datagram, at, lengthBytes);
  const start = at + lengthBytes;
  return start + length > datagram.length ? undefined : datagram.subarray(start, start + length);
}
