/** A program that connects, makes one call and exits. It prints its resource usage. */
import { connect } from '@nats-io/transport-node';

const [address = '', caFile = '', certFile = '', keyFile = ''] = process.argv.slice(2);
const connection = await connect({ servers: address, tls: { caFile, certFile, keyFile } });
await connection.request('echo', Buffer.alloc(64), { timeout: 30_000 });
await connection.close();
process.stdout.write(JSON.stringify(process.resourceUsage()));
