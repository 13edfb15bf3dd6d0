import { expect } from 'chai';
import {
  type ClientInterceptor,
  type RequestAndMessages,
  reopenable,
  type ServerInterceptor,
  serviceClient,
} from '../../../src/rpc/index.js';
import { collect, onBothTransports } from '../rpc/world.js';
import { Albums, albums } from './albums.js';

onBothTransports('an upload with a request on a direct channel', (current) => {
  it('delivers the request before the messages', async () => {
    const world = current();
    world.serve(albums);
    const service = serviceClient(Albums, world.channel());
    expect(await world.run(service.sum({ request: 'a', messages: reopenable(() => [1, 2]) }))).to.equal('a: 3');
    expect(await world.run(collect(service.scale({ request: { factor: 3 }, messages: [1, 2] })))).to.deep.equal([3, 6]);
  });

  it('lets the interceptors of both sides change the request', async () => {
    const world = current();
    const signed = (input: unknown, name: string): RequestAndMessages => {
      const { request, messages } = input as RequestAndMessages;
      return { request: `${request} ${name}`, messages };
    };
    const atClient: ClientInterceptor = (next) => async (call) =>
      next({ ...call, input: signed(call.input, 'client') });
    const atServer: ServerInterceptor = (next) => (input, context) => next(signed(input, 'server'), context);
    world.serve(albums, { interceptors: [atServer] });
    const service = serviceClient(Albums, world.channel({ interceptors: [atClient] }));
    expect(await world.run(service.sum({ request: 'a', messages: [1, 2] }))).to.equal('a client server: 3');
  });
});
