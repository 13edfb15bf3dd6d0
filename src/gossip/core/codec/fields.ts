/** Reads and writes the fields that several messages have: ids, addresses and tags. */
import {
  type ByteReader,
  type ByteWriter,
  FlotillaError,
  isNodeId,
  MalformedBytes,
  type NodeId,
  type SocketAddress,
} from '../../../base/index.js';
import { GOSSIP_BOUNDS } from '../bounds.js';
import type { Tags } from '../messages.js';

const IPV4 = /^(?:(?:25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)\.){3}(?:25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)$/;

/** First byte of an address. An IPv4 address follows as four bytes, any other host as text. */
const HOST_IPV4 = 4;
const HOST_TEXT = 0;

/** Writes one byte with the length in UTF-8, and the text. The caller has checked that it is at most 255 bytes. */
export function writeText(to: ByteWriter, text: string): void {
  const sizeBytes = Buffer.byteLength(text);
  to.byte(sizeBytes);
  to.utf8(text, sizeBytes);
}

export function readText(from: ByteReader): string {
  const sizeBytes = from.byte();
  const text = from.utf8(sizeBytes);
  // Invalid UTF-8 decodes to longer replacement characters. If forwarded, the text would exceed its length field, and
  // other nodes would drop the whole datagram.
  if (Buffer.byteLength(text) !== sizeBytes) throw new MalformedBytes('a string is not valid UTF-8');
  return text;
}

/** Reads a varint of at most 32 bits. */
export function readUint32(from: ByteReader): number {
  const value = from.uint();
  if (value > 0xffff_ffff) throw new MalformedBytes('a number exceeds 32 bits');
  return value;
}

export function readId(from: ByteReader): NodeId {
  const text = readText(from);
  if (!isNodeId(text)) throw new MalformedBytes('a node id has characters that are not allowed');
  return text;
}

/** Encoded size of an id. Ids are ASCII, so each character takes one byte. */
export function idSize(id: NodeId): number {
  return 1 + id.length;
}

export function writeAddress(to: ByteWriter, address: SocketAddress): void {
  if (IPV4.test(address.host)) {
    to.byte(HOST_IPV4);
    for (const part of address.host.split('.')) to.byte(Number(part));
  } else {
    to.byte(HOST_TEXT);
    writeText(to, address.host);
  }
  to.uint16BE(address.port);
}

export function readAddress(from: ByteReader): SocketAddress {
  const host = readHost(from, from.byte());
  const port = from.uint16BE();
  if (port === 0) throw new MalformedBytes('an address has port 0');
  return { host, port };
}

function readHost(from: ByteReader, kind: number): string {
  if (kind === HOST_IPV4) return `${from.byte()}.${from.byte()}.${from.byte()}.${from.byte()}`;
  if (kind !== HOST_TEXT) throw new MalformedBytes('an address has an unknown type');
  const host = readText(from);
  // Only visible ASCII is allowed, because the host goes to log lines and to the resolver.
  if (!/^[!-~]+$/.test(host)) throw new MalformedBytes('a host has characters that are not allowed');
  if (IPV4.test(host)) throw new MalformedBytes('an IPv4 address is written as text');
  return host;
}

export function addressSize(address: SocketAddress): number {
  return IPV4.test(address.host) ? 7 : 4 + Buffer.byteLength(address.host);
}

export function writeTags(to: ByteWriter, tags: Tags): void {
  const names = Object.keys(tags);
  to.byte(names.length);
  for (const name of names) {
    writeText(to, name);
    writeText(to, tags[name] ?? '');
  }
}

export function readTags(from: ByteReader): Tags {
  const count = from.byte();
  if (count === 0) return NO_TAGS;
  if (count > GOSSIP_BOUNDS.tagsMax) throw new MalformedBytes('a member has too many tags');
  // Without a prototype, tags can have names such as `__proto__` and `constructor`.
  const tags: Record<string, string> = Object.create(null);
  for (let i = 0; i < count; i += 1) {
    const name = readText(from);
    if (name in tags) throw new MalformedBytes('two tags have the same name');
    tags[name] = readText(from);
  }
  if (tagsSize(tags) > GOSSIP_BOUNDS.tagsBytesMax) throw new MalformedBytes('the tags of a member are too long');
  return tags;
}

const NO_TAGS: Tags = Object.freeze(Object.create(null));

export function tagsSize(tags: Tags): number {
  let size = 1;
  for (const name of Object.keys(tags)) size += 2 + Buffer.byteLength(name) + Buffer.byteLength(tags[name] ?? '');
  return size;
}

/**
 * Checks that the tags fit into gossip messages.
 *
 * @throws FlotillaError `OPTION_INVALID` when they are too many or too long
 */
export function checkTags(tags: Tags): void {
  const count = Object.keys(tags).length;
  if (count > GOSSIP_BOUNDS.tagsMax) {
    throw new FlotillaError('OPTION_INVALID', `there are ${count} tags; at most ${GOSSIP_BOUNDS.tagsMax} are allowed`);
  }
  const sizeBytes = tagsSize(tags);
  if (sizeBytes > GOSSIP_BOUNDS.tagsBytesMax) {
    throw new FlotillaError(
      'OPTION_INVALID',
      `the tags take ${sizeBytes} bytes encoded; at most ${GOSSIP_BOUNDS.tagsBytesMax} are allowed`,
    );
  }
}
