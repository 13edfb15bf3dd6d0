/** Entry point of the grpc-js servers and client of the `overload` suite. */
import { setTimeout as sleep } from 'node:timers/promises';
import {
  type ClientWritableStream,
  type handleUnaryCall,
  Metadata,
  type requestCallback,
  status,
  type UntypedServiceImplementation,
} from '@grpc/grpc-js';
import { Piscina } from 'piscina';
import { RpcError } from '../../../src/base/index.js';
import { serveRequests } from '../../harness/child.js';
import { openChannel } from '../grpc-js/client.js';
import { listen, sink } from '../grpc-js/server.js';
import type { Payload } from '../grpc-js/service.js';
import { EMPTY, type Handler, TENANT_HEADER, withSlots } from './grpc-js-slots.js';
import { loadRequests, type WorkCall } from './load-requests.js';
import { compute, type Member, type Tenant, UPLOAD_CHUNKS } from './workloads.js';

type Client = Awaited<ReturnType<typeof openChannel>>;

// Only the kind of a failure is counted, so the client need not pay for a second error per call.
const TIMED_OUT = RpcError.of('DEADLINE', 'the deadline has passed');
let work: WorkCall;

serveRequests({
  startServer: (member: Member) => serve(member, { Call: withSlots(member.slots, handlerOf(member)), Sink: sink }),
  startFront: async (member: Member) =>
    serve(member, { Call: forwardTo(await openChannel(member.address, member.tls)) }),
  startClient: async ({ workload, address, tls }: Member) => {
    const client = await openChannel(address, tls);
    const send = workload === 'uploads' ? sendUpload : sendUnary;
    work = (timeoutMs, tenant) =>
      new Promise((resolve, reject) => {
        send(client, metadataOf(tenant), Date.now() + timeoutMs, (error) => {
          if (error === null) resolve(null);
          else reject(error.code === status.DEADLINE_EXCEEDED ? TIMED_OUT : error);
        });
      });
  },
  ...loadRequests((timeoutMs, tenant) => work(timeoutMs, tenant)),
});

/** Resolves to the server's address. */
async function serve({ tls, host }: Member, handlers: UntypedServiceImplementation): Promise<string> {
  const { port } = await listen(tls, handlers, host);
  return `${host}:${port}`;
}

function handlerOf({ workload, slots, workMs }: Member): Handler {
  if (workload === 'compute') return async () => compute(workMs);
  if (workload !== 'pool') return (signal) => sleep(workMs, null, { signal });
  const filename = new URL('./workloads.js', import.meta.url).href;
  const pool = new Piscina({ filename, name: 'compute', minThreads: slots, maxThreads: slots });
  // With a signal, piscina would replace the thread of each call that is cancelled while it runs.
  return () => pool.run(workMs);
}

/** With `parent`, the nested call inherits the deadline and the cancellation, as in Flotilla. */
function forwardTo(back: Client): handleUnaryCall<Payload, Payload> {
  return (call, callback) => back.Call?.(call.request, { parent: call }, callback);
}

function metadataOf(tenant: Tenant | undefined): Metadata {
  const metadata = new Metadata();
  if (tenant !== undefined) metadata.set(TENANT_HEADER, tenant);
  return metadata;
}

function sendUnary(client: Client, metadata: Metadata, deadline: number, onEnd: requestCallback<Payload>): void {
  client.Call?.(EMPTY, metadata, { deadline }, onEnd);
}

function sendUpload(client: Client, metadata: Metadata, deadline: number, onEnd: requestCallback<Payload>): void {
  const upload: ClientWritableStream<Payload> = client.Sink?.(metadata, { deadline }, onEnd);
  for (const chunk of UPLOAD_CHUNKS) upload.write({ p: chunk });
  upload.end();
}
