/** The messages and handlers of the calls that carry an image, which are the same for every system. */
import { randomBytes } from 'node:crypto';

export interface Image {
  readonly name: string;
  readonly data: Uint8Array;
}

export interface Receipt {
  readonly name: string;
  readonly sizeBytes: number;
}

export interface ImageCalls {
  put(image: Image): Promise<Receipt>;
  get(name: string): Promise<Image>;
}

/** The message of a call that carries the image. The other one is small. */
export type ImageSide = 'request' | 'reply';

export const IMAGE_BYTES = 1_000_000;

/** Random, so that it is as incompressible as a JPEG. All calls share it, and it never changes. */
const DATA = randomBytes(IMAGE_BYTES);
const NAME = 'photo.jpg';

export async function putImage({ name, data }: Image): Promise<Receipt> {
  return { name, sizeBytes: data.length };
}

export async function getImage(name: string): Promise<Image> {
  return { name, data: DATA };
}

/** Makes one call. Rejects unless the receiver of the image has its name and all its bytes. */
export async function callWithImage(calls: ImageCalls, side: ImageSide): Promise<void> {
  if (side === 'request') {
    const { name, sizeBytes } = await calls.put({ name: NAME, data: DATA });
    checkReceived(name, sizeBytes);
  } else {
    const { name, data } = await calls.get(NAME);
    checkReceived(name, data.length);
  }
}

function checkReceived(name: string, sizeBytes: number): void {
  if (name === NAME && sizeBytes === IMAGE_BYTES) return;
  throw new Error(`received ${name} with ${sizeBytes} bytes instead of ${NAME} with ${IMAGE_BYTES}`);
}
