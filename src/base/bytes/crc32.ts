/**
 * Computes the CRC-32 of zlib and Ethernet (polynomial 0xEDB88320). For data in several parts, `seed` is the result for the
 * parts before. Pure modules are given `zlib.crc32`, which they may not import.
 */
export type Crc32 = (bytes: Uint8Array, seed?: number) => number;

/** The length of the parts whose checksums {@link combineCrc32} joins without reading them. */
export const CRC_FRAME_BYTES = 64 * 1024;

/**
 * The CRC-32 of a payload up to the end of a frame, computed from the CRC-32 `before` the frame and that of
 * the frame itself. This is `crc32_combine` of zlib: appending zeros changes a CRC by a linear map M, and CRC(a + b) is
 * M(CRC(a)) XOR CRC(b), with M for the length of b. It saves a second pass over each full-size frame.
 */
export function combineCrc32(before: number, payload: Uint8Array, frame: number, crc32: Crc32): number {
  return payload.length === CRC_FRAME_BYTES ? (applyMap(before, FRAME_OF_ZEROS) ^ frame) >>> 0 : crc32(payload, before);
}

/** Applies a linear map to a checksum. The map is given by the images of the 32 bits. */
function applyMap(checksum: number, images: readonly number[]): number {
  let sum = 0;
  for (let bit = 0; bit < 32; bit += 1) sum ^= -((checksum >>> bit) & 1) & (images[bit] as number);
  return sum;
}

/**
 * The map for appending `count` zero bits, a power of two. The map for one bit is a step of the CRC's shift register;
 * squaring it doubles the number of bits.
 */
function mapForZeros(count: number): readonly number[] {
  let images = Array.from({ length: 32 }, (_, bit) => (bit === 0 ? 0xedb8_8320 | 0 : 1 << (bit - 1)));
  for (let bits = 1; bits < count; bits *= 2) {
    const half = images;
    images = half.map((image) => applyMap(image, half));
  }
  return images;
}

/** The map for appending a frame of zeros. */
const FRAME_OF_ZEROS = mapForZeros(8 * CRC_FRAME_BYTES);
