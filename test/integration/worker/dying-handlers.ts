import { batched, defineService, implement, serverStream, unary } from '../../../src/index.js';

export const SECRET = 'hunter2';

export const Dying = defineService('dying', {
  call: unary<string, never>(),
  stream: serverStream<string, never>(),
  batch: batched<string, never>({ sizeMax: 2 }),
});

export const dying = implement(Dying, {
  call: die,
  async *stream(how) {
    yield await die(how);
  },
  batch: ([how]) => die(how!),
});

function die(how: string): Promise<never> {
  if (how === 'exit') process.exit(3);
  else if (how === 'reject') void Promise.reject(new Error(SECRET));
  else if (how === 'throw') {
    setImmediate(() => {
      throw new Error(SECRET);
    });
  } else process.kill(process.pid, how);
  return new Promise(() => undefined);
}
