import { clientStream, defineService, serverStream, unary } from 'flotilla-rpc/browser';

export const Videos = defineService('videos', {
  describe: unary<{ id: string }, { title: string }>({ idempotent: true }),
  upload: clientStream<Uint8Array, { bytes: number }>(),
  progress: serverStream<{ id: string }, { percent: number }>(),
});
