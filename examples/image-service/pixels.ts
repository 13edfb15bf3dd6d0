/** The image processing, which does not depend on Flotilla. */
import { crc32, deflateSync } from 'node:zlib';
import type { Image } from './service.js';

/** Computes row `y` of the image at a new size, with a Lanczos filter. */
export function resizedRow(image: Image, width: number, height: number, y: number): Uint8Array {
  const row = new Uint8ClampedArray(3 * width);
  const vertical = taps(y, height, image.height);
  for (let x = 0; x < width; x++) {
    const horizontal = taps(x, width, image.width);
    for (let channel = 0; channel < 3; channel++) {
      let sum = 0;
      for (const line of vertical) {
        for (const { at, weight } of horizontal) {
          sum += line.weight * weight * (image.pixels[3 * (line.at * image.width + at) + channel] ?? 0);
        }
      }
      row[3 * x + channel] = sum;
    }
  }
  return new Uint8Array(row.buffer);
}

/** The source pixels that contribute to one target pixel, along one axis. Their weights add up to 1. */
function taps(target: number, targetSize: number, sourceSize: number): { at: number; weight: number }[] {
  const center = ((target + 0.5) * sourceSize) / targetSize - 0.5;
  const scale = Math.max(1, sourceSize / targetSize);
  const first = Math.max(0, Math.ceil(center - LOBES * scale));
  const last = Math.min(sourceSize - 1, Math.floor(center + LOBES * scale));
  const weights = Array.from({ length: last - first + 1 }, (_, i) => lanczos((first + i - center) / scale));
  const total = weights.reduce((sum, weight) => sum + weight);
  return weights.map((weight, i) => ({ at: first + i, weight: weight / total }));
}

function lanczos(distance: number): number {
  const x = Math.PI * distance;
  return x === 0 ? 1 : (LOBES * Math.sin(x) * Math.sin(x / LOBES)) / (x * x);
}

export function encodePng(width: number, rows: readonly Uint8Array[]): Buffer {
  // 8 bits for each of red, green and blue; each row begins with its filter type, 0.
  const header = Buffer.concat([uint32(width), uint32(rows.length), Buffer.from([8, 2, 0, 0, 0])]);
  const data = deflateSync(Buffer.concat(rows.flatMap((row) => [Buffer.alloc(1), row])));
  return Buffer.concat([SIGNATURE, chunk('IHDR', header), chunk('IDAT', data), chunk('IEND', Buffer.alloc(0))]);
}

function chunk(type: string, data: Buffer): Buffer {
  const body = Buffer.concat([Buffer.from(type), data]);
  return Buffer.concat([uint32(data.length), body, uint32(crc32(body))]);
}

function uint32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(value);
  return bytes;
}

/** Colour gradients with rings that get finer towards the edges. */
export function testImage(side: number, height = side): Image {
  const pixels = new Uint8Array(3 * side * height);
  for (let y = 0; y < height; y++) {
    for (let x = 0; x < side; x++) {
      const rings = Math.cos(((x - side / 2) ** 2 + (y - side / 2) ** 2) / side);
      pixels.set([(255 * x) / side, (255 * y) / side, 128 + 127 * rings], 3 * (y * side + x));
    }
  }
  return { width: side, height, pixels };
}

const LOBES = 3;
const SIGNATURE = Buffer.from('89504e470d0a1a0a', 'hex');
