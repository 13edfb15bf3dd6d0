// ANCHOR: hooks
import { defineService, implement, lifecycle, type MetadataMirror, unary } from 'flotilla-rpc';

export const Greeter = defineService('greeter', { greet: unary<string, string>() });

let config: MetadataMirror;
let greeted = 0;

export const hooks = lifecycle('greeter', {
  permissions: ['read:config/*', 'watch:config/*', 'write:greeted/*'],
  async onStart({ client }) {
    config = await client.metadata.mirror('config/');
  },
  async onDrain({ id, client }) {
    await client.metadata.put(`greeted/${id}`, String(greeted));
  },
});

export const greeter = implement(Greeter, {
  greet(name) {
    greeted += 1;
    return `${config.entries.get('config/greeting')?.text() ?? 'Hello'}, ${name}`;
  },
});
// ANCHOR_END: hooks
