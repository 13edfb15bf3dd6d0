// ANCHOR: define
import { RpcError, serverStream, unary } from 'flotilla-rpc';
import { defineActor, implementActor } from 'flotilla-rpc/actors';

export const Cart = defineActor(
  'cart',
  {
    add: unary<string, number>(),
    checkout: unary<void, readonly string[]>(),
    follow: serverStream<{ after: number }, { item: string; position: number }>(),
  },
  { resume: { follow: (_input, last) => ({ after: last.position }) } },
);
// ANCHOR_END: define

// ANCHOR: implement
export const carts = implementActor(Cart, {
  state: (): readonly string[] => [],
  handlers: {
    async add(cart, item) {
      await cart.save([...cart.state, item]);
      return cart.state.length;
    },
    async checkout(cart) {
      const items = cart.state;
      if (items.length === 0) throw new RpcError('FAILED_PRECONDITION', `the cart of ${cart.key} is empty`);
      await cart.clear();
      return items;
    },
    async *follow(cart, { after }) {
      let position = after;
      for await (const items of cart.changes()) {
        if (items.length < position) return;
        for (const item of items.slice(position)) yield { item, position: ++position };
      }
    },
  },
});
// ANCHOR_END: implement
