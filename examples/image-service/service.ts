import { defineService, serverStream } from 'flotilla-rpc';
import * as v from 'valibot';

const side = v.pipe(v.number(), v.integer(), v.minValue(1), v.maxValue(4_096));

/** Red, green and blue of each pixel, row by row. */
const image = v.pipe(
  v.object({ width: side, height: side, pixels: v.instance(Uint8Array) }),
  v.check(({ width, height, pixels }) => pixels.length === 3 * width * height, 'needs 3 bytes for each pixel'),
);
export type Image = { readonly width: number; readonly height: number; readonly pixels: Uint8Array };

// ANCHOR: service
type Resize = { image: Image; width: number };
type Update = { percent: number } | { png: Uint8Array };

export const Images = defineService('images', {
  /** Reports the progress, and then sends the result. Each worker resizes at most 2 images concurrently. */
  resize: serverStream<Resize, Update>({ input: v.object({ image, width: side }), concurrency: 2, idempotent: true }),
});
// ANCHOR_END: service
