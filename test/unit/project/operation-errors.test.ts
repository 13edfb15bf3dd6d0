import { readdirSync, readFileSync } from 'node:fs';
import { join, sep } from 'node:path';
import { expect } from 'chai';
import { PROJECT_ROOT } from './project-root.js';

/** The ways to create an error that a server takes for a handler's own rejection. */
const REJECTION =
  /RpcError\.of\(\s*'(INPUT_INVALID|FORBIDDEN)'|(?<!asOperationError\()(new RpcError|clusterError)\([^;]*maybeExecuted: false/;

/** Code that rejects the call that it serves, and so never throws to an application's handler. */
const SERVERS = [
  'actors/actor-host.ts',
  'actors/deadlocks.ts',
  'cli/serving/',
  'dashboard/',
  'director/',
  'etcd/',
  'gossip/',
  'http/node-listener.ts',
  'jobs/broker/',
  'jobs/runner/',
  'metadata/protocol/shared-watch-server-codec.ts',
  'metadata/store/',
  'partitions/partition-host.ts',
  'raft/network/',
  'registry/server/',
  'rpc/server/',
  'shards/shard-attachment.ts',
  'worker/jobs.ts',
  'worker/peer-rules.ts',
  // `peer.demand` rejects the call on behalf of its handler.
  'rpc/access-policy.ts',
];

describe('the errors that Flotilla throws to application code', () => {
  it('cannot be mistaken for a handler’s rejection of its own call', () => {
    const files = readdirSync(join(PROJECT_ROOT, 'src'), { recursive: true, encoding: 'utf8' })
      .filter((file) => file.endsWith('.ts') && REJECTION.test(readFileSync(join(PROJECT_ROOT, 'src', file), 'utf8')))
      .map((file) => file.replaceAll(sep, '/'));
    expect(files).to.include('rpc/access-policy.ts');
    const others = files.filter((file) => !SERVERS.some((server) => file.startsWith(server)));
    expect(others, 'use operationError or asOperationError').to.deep.equal([]);
  });
});
