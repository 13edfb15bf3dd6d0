// ANCHOR: contracts
import { clientStream, defineService, withErrors, withRequest } from 'flotilla-rpc/client';
import { z } from 'zod';

export type Photo = { file: string; width: number; height: number };

const upload = clientStream<Uint8Array, Photo>({ bufferBytesMax: 20_000_000 });

export const Photos = defineService('photos', {
  add: withErrors(withRequest(upload, z.object({ album: z.string() })), {
    NOT_FOUND: z.object({ albums: z.array(z.string()) }),
  }),
});
// ANCHOR_END: contracts
