/** Handlers that only wait, so their true latencies are known: `flotilla up --service examples/load-tests/worker.ts`. */
import { setTimeout as sleep } from 'node:timers/promises';
import { implement } from 'flotilla-rpc';
import { implementActor } from 'flotilla-rpc/actors';
import { Cart, Shop } from './service.js';

export const shop = implement(Shop, {
  async search(text) {
    await sleep(10 + 20 * Math.random());
    return [`green ${text}`, `black ${text}`];
  },
  async *advise({ question }) {
    await sleep(200);
    for (const token of `You asked: ${question} We recommend green tea, brewed for two minutes.`.split(' ')) {
      yield token;
      await sleep(25);
    }
  },
  async upload(chunks) {
    let bytes = 0;
    for await (const chunk of chunks) bytes += chunk.length;
    return bytes;
  },
  async invoice({ order }) {
    await sleep(300);
    return `invoice-${order}.pdf`;
  },
});

export const carts = implementActor(Cart, {
  state: () => 0,
  handlers: {
    async add(cart) {
      await cart.save(cart.state + 1);
      return cart.state;
    },
  },
});
