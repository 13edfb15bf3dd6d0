import { once } from 'node:events';
import { connect as connectTls } from 'node:tls';
import { BENCH_SERVER_NAME, type BenchClient, type TlsMaterial } from '../types.js';
import { exchangeFrames } from './frames.js';

export async function connect(port: number, tls: TlsMaterial): Promise<BenchClient> {
  const socket = connectTls({ ...tls, host: '127.0.0.1', port, servername: BENCH_SERVER_NAME });
  await once(socket, 'secureConnect');
  const waiting = new Map<number, (reply: Uint8Array) => void>();
  const send = exchangeFrames(socket, ([id, , payload]) => {
    waiting.get(id)?.(payload);
    waiting.delete(id);
  });
  let nextId = 0;
  return {
    echo: (payload) =>
      new Promise((resolve) => {
        waiting.set(++nextId, resolve);
        send([nextId, 'echo', payload]);
      }),
  };
}
