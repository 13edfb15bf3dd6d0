/** A program that connects to a cluster, makes one call and exits. It prints its resource usage. */
import { benchTransport } from './transport.js';

const [address = '', caFile = '', certFile = '', keyFile = '', entry = ''] = process.argv.slice(2);
const { ClusterClient, defineService, unary }: typeof import('../../../src/entries/client.js') = await import(entry);
const Echo = defineService('bench', { echo: unary<Uint8Array, Uint8Array>({ idempotent: true }) });
const client = await ClusterClient.connect({
  directors: [address],
  tls: { caFile, certFile, keyFile },
  transport: benchTransport(),
});
await client.service(Echo).echo(Buffer.alloc(64));
await client.close();
process.stdout.write(JSON.stringify(process.resourceUsage()));
