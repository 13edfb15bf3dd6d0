// ANCHOR: route
import { createGateway, type FetchHandler } from 'flotilla-rpc/http';
import { getClient } from '@/cluster';
import { Videos } from '@/service';

let gateway: FetchHandler | undefined;

async function handle(request: Request): Promise<Response> {
  gateway ??= createGateway(await getClient(), { services: [Videos], prefix: '/rpc' });
  return await gateway(request);
}

export { handle as GET, handle as POST, handle as DELETE };
// ANCHOR_END: route
